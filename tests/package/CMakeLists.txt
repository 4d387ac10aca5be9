# What users install or fetch: the Debian packages in a root of their own, and a project that gets
# Cairn by FetchContent. CTest's label is `package`.
if(CAIRN_SANITIZE OR NOT CAIRN_INSTALL)
  return()
endif()

add_test(NAME package_make
         COMMAND ${CMAKE_CPACK_COMMAND} --config ${PROJECT_BINARY_DIR}/CPackConfig.cmake)
set_tests_properties(package_make PROPERTIES LABELS package FIXTURES_SETUP packages TIMEOUT 900)

function(package_test name folder)
  add_test(NAME package_${name}
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py
                   ${PROJECT_BINARY_DIR}/packages ${PROJECT_SOURCE_DIR}/${folder})
  set_tests_properties(package_${name} PROPERTIES LABELS package FIXTURES_REQUIRED packages
                                                  TIMEOUT 900)
endfunction()
package_test(install tests/embed/find_package)
package_test(containers docs/deploy)

add_test(NAME package_supervisors
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/supervisors_test.py
                 ${PROJECT_SOURCE_DIR})
set_tests_properties(package_supervisors PROPERTIES LABELS package TIMEOUT 900)
