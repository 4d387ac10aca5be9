# The Markdown pages: their marks and links, their C++ examples, their commands, and the reference.
cairn_python_test(docs_pages pages_test.py LABELS style)
cairn_python_test(docs_names names_test.py LABELS style)
cairn_python_test(docs_examples examples_test.py ${CMAKE_CXX_COMPILER} LABELS style)

if(CAIRN_SANITIZE)
  return()  # The pages' commands have the deadlines of an optimised build.
endif()

file(GLOB manual ${PROJECT_SOURCE_DIR}/docs/*.md)
set(examples ${CMAKE_CURRENT_BINARY_DIR}/examples.cc)
add_custom_command(OUTPUT ${examples} DEPENDS examples_program.py ${manual}
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/examples_program.py ${examples})
cairn_test(docs_examples_test LIBS cairn::sim LABELS unit simulated SOURCES ${examples}
  OPTIONS -Wno-shadow)

cairn_python_test(docs_reference reference_test.py LABELS process interfaces TIMEOUT 900)
cairn_python_test(docs_restore_recipes restore_recipes_test.py LABELS process)
cairn_python_test(docs_overwriting overwriting_test.py LABELS process)
cairn_python_test(docs_commands commands_test.py LABELS process interfaces TIMEOUT 900)
cairn_python_test(docs_commands_full commands_test.py --full LABELS full TIMEOUT 900)
cairn_python_test(docs_commands_on_eight commands_test.py --eight LABELS full TIMEOUT 900)
cairn_python_test(docs_commands_full_on_eight commands_test.py --full --eight LABELS full TIMEOUT 900)
