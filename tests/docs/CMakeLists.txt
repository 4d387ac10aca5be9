# The Markdown pages: their marks and links, their C++ examples, their commands, and the reference.
set(python ${Python3_EXECUTABLE} -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})

add_test(NAME docs_pages COMMAND ${python} ${here}/pages_test.py)
add_test(NAME docs_examples COMMAND ${python} ${here}/examples_test.py ${CMAKE_CXX_COMPILER})
set_tests_properties(docs_pages docs_examples PROPERTIES LABELS style TIMEOUT 120)

if(CAIRN_SANITIZE)
  return()  # The pages' commands have the deadlines of an optimised build.
endif()

file(GLOB manual ${PROJECT_SOURCE_DIR}/docs/*.md)
set(examples ${CMAKE_CURRENT_BINARY_DIR}/examples.cc)
add_custom_command(OUTPUT ${examples} COMMAND ${python} ${here}/examples_program.py ${examples}
                   DEPENDS examples_program.py ${manual})
cairn_test(docs_examples_test LIBS cairn::sim LABELS unit simulated SOURCES ${examples})
target_compile_options(docs_examples_test PRIVATE -Wno-unused-variable -Wno-shadow)

add_test(NAME docs_reference COMMAND ${python} ${here}/reference_test.py)
add_test(NAME docs_commands COMMAND ${python} ${here}/commands_test.py)
add_test(NAME docs_commands_full COMMAND ${python} ${here}/commands_test.py --full)
add_test(NAME docs_commands_on_eight COMMAND ${python} ${here}/commands_test.py --eight)
add_test(NAME docs_commands_full_on_eight COMMAND ${python} ${here}/commands_test.py --full --eight)
set(slow docs_commands_full docs_commands_on_eight docs_commands_full_on_eight)
set_tests_properties(docs_reference docs_commands ${slow} PROPERTIES
                     LABELS process TIMEOUT 900 ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
set_tests_properties(${slow} PROPERTIES LABELS full)
