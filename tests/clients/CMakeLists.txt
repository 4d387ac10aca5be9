# The clients of tools/clients against real nodes. README.md says what each test needs.
foreach(name python typescript packages)
  set(label foreign)
  if(name STREQUAL python)
    set(label process)
  elseif(CAIRN_SANITIZE)
    continue()
  endif()
  add_test(NAME clients_${name}
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(clients_${name} PROPERTIES LABELS ${label} TIMEOUT 900
                       ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
  if(CAIRN_SANITIZE)
    set_property(TEST clients_${name} APPEND PROPERTY ENVIRONMENT "CAIRN_PATIENCE=4")
  endif()
endforeach()
