# The functions that declare tests. They look up each test's tier and program in tests/tiers.cmake.

# What tools/test builds for its first tier: the real nodes and their clients, and then the rest.
add_custom_target(servers)
add_custom_target(first_tier)
if(LINUX)
  add_dependencies(servers kvd kvctl kvbench)
  add_dependencies(first_tier servers kvsim kvlab saga_demo)
endif()
if(TARGET cairn_manuals)
  add_dependencies(first_tier cairn_manuals)  # They are installed.
endif()

# cairn_second_tier(patterns...): the tests whose whole names match run in tools/test --checks.
function(cairn_second_tier)
  set(cairn_second_tier_tests ${cairn_second_tier_tests} ${ARGN} PARENT_SCOPE)
endfunction()

function(cairn_is_in_second_tier test result)
  list(JOIN cairn_second_tier_tests "|" patterns)
  string(REGEX MATCH "^(${patterns})$" match ${test})
  set(${result} ${match} PARENT_SCOPE)
endfunction()

# cairn_shared_program(program [SECOND_TIER] tests...): those tests are compiled as one program.
function(cairn_shared_program program)
  cmake_parse_arguments(P SECOND_TIER "" "" ${ARGN})
  if(P_SECOND_TIER)
    set(cairn_second_tier_tests ${cairn_second_tier_tests} ${P_UNPARSED_ARGUMENTS} PARENT_SCOPE)
  endif()
  if(CAIRN_BATCHES AND NOT CAIRN_SEPARATE_TESTS)
    foreach(test IN LISTS P_UNPARSED_ARGUMENTS)
      set(cairn_program_of_${test} ${program} PARENT_SCOPE)
    endforeach()
  endif()
endfunction()

# cairn_add_test(name command... [LABELS labels...] [TIMEOUT seconds] [ENVIRONMENT values...]
#                [PROPERTIES name value...]): a test of CTest, by default with the label "unit".
function(cairn_add_test name)
  cmake_parse_arguments(PARSE_ARGV 1 T "" TIMEOUT "LABELS;ENVIRONMENT;PROPERTIES")
  if(NOT T_LABELS)
    set(T_LABELS unit)
  endif()
  if(NOT T_TIMEOUT)
    set(T_TIMEOUT 600)  # It only ends a hang. A slow disk makes real stores many times slower.
  endif()
  if(CAIRN_SANITIZE OR CMAKE_CROSSCOMPILING)
    math(EXPR T_TIMEOUT "${T_TIMEOUT} * 6")
  endif()
  cairn_is_in_second_tier(${name} second)
  if(second AND NOT T_LABELS MATCHES "^(full|foreign|etcd-)")
    list(APPEND T_LABELS checks)
  endif()
  if(name IN_LIST cairn_slow_tests)
    list(APPEND T_LABELS slow)
  endif()
  if(name IN_LIST cairn_long_tests)
    list(APPEND T_PROPERTIES COST 60)
  endif()
  add_test(NAME ${name} COMMAND ${T_UNPARSED_ARGUMENTS})
  set_tests_properties(${name} PROPERTIES LABELS "${T_LABELS}" TIMEOUT ${T_TIMEOUT}
                       ENVIRONMENT "${T_ENVIRONMENT}" ${T_PROPERTIES})
endfunction()

# cairn_python_test(name script arguments... [PYTHON interpreter] [THREADS label] ...): a script of
# the present folder, which finds the programs by CAIRN_BIN. It takes the options of cairn_add_test.
# With THREADS, its nodes have no I/O threads, and those of a twin, NAME_threads, have three.
function(cairn_python_test name script)
  cmake_parse_arguments(T "" "PYTHON;THREADS;TIMEOUT" "LABELS;ENVIRONMENT;PROPERTIES" ${ARGN})
  if(NOT T_PYTHON)
    set(T_PYTHON ${Python3_EXECUTABLE})
  endif()
  set(command ${T_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${T_UNPARSED_ARGUMENTS})
  list(APPEND T_ENVIRONMENT CAIRN_BIN=$<TARGET_FILE_DIR:kvd> PYTHONDONTWRITEBYTECODE=1)
  if(script MATCHES "^[a-z]+/")  # A test in a subfolder imports the modules of the folder above.
    list(APPEND T_ENVIRONMENT PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR})
  endif()
  if(CAIRN_SANITIZE)
    list(APPEND T_ENVIRONMENT CAIRN_PATIENCE=4)
  endif()
  if(T_THREADS)
    cairn_add_test(${name}_threads ${command} LABELS ${T_THREADS} TIMEOUT 900
                   ENVIRONMENT ${T_ENVIRONMENT} CAIRN_IO_THREADS=3)
    list(APPEND T_ENVIRONMENT CAIRN_IO_THREADS=0)
  endif()
  cairn_add_test(${name} ${command} LABELS ${T_LABELS} TIMEOUT ${T_TIMEOUT}
                 ENVIRONMENT ${T_ENVIRONMENT} PROPERTIES ${T_PROPERTIES})
endfunction()

# cairn_test_program(name LIBS libraries... SOURCES sources...): a program that sees our private
# headers and is not installed.
function(cairn_test_program name)
  cmake_parse_arguments(P "" "" "LIBS;SOURCES" ${ARGN})
  add_executable(${name} ${P_SOURCES})
  cairn_compile_settings(${name})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  target_link_libraries(${name} PRIVATE ${P_LIBS})
endfunction()

# Makes a GoogleTest program. Its one source is written by tools/dev/join_tests.py, from a list that
# cairn_test fills.
function(cairn_gtest_program program)
  if(CAIRN_BATCHES)
    set(joined ${CMAKE_CURRENT_BINARY_DIR}/${program}.joined.cc)
    set(join ${PROJECT_SOURCE_DIR}/tools/dev/join_tests.py)
    file(GENERATE OUTPUT ${joined}.txt
         CONTENT "$<JOIN:$<TARGET_PROPERTY:${program},CAIRN_TESTS_AND_SOURCES>,\n>\n")
    add_custom_command(OUTPUT ${joined} COMMAND ${Python3_EXECUTABLE} -B ${join} ${joined} VERBATIM
                       DEPENDS ${join} ${joined}.txt $<TARGET_PROPERTY:${program},CAIRN_SOURCES>)
  endif()
  cairn_test_program(${program} LIBS removed_files shared_main GTest::gmock SOURCES ${joined})
  set_target_properties(${program} PROPERTIES UNITY_BUILD OFF)
  target_include_directories(${program} SYSTEM PRIVATE ${CAIRN_XXHASH_INCLUDE_DIR})
endfunction()

# cairn_test(name LIBS libraries... SOURCES sources... [OPTIONS compiler-options...] ...): one test
# of CTest, and the target and the program bin/NAME that run the GoogleTest cases of these sources.
# Where tests share a program, bin/NAME is a link to it. It takes the options of cairn_add_test.
function(cairn_test name)
  cmake_parse_arguments(T "" TIMEOUT "LIBS;SOURCES;OPTIONS;LABELS;ENVIRONMENT;PROPERTIES" ${ARGN})
  set(link ${PROJECT_BINARY_DIR}/bin/${name})
  if(cairn_program_of_${name})
    set(program ${cairn_program_of_${name}})
    if(NOT TARGET ${program})
      cairn_gtest_program(${program})
      set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
    endif()
    file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
    add_custom_command(OUTPUT ${link} DEPENDS ${program}
                       COMMAND ${CMAKE_COMMAND} -E create_symlink ../tests/${program} ${link})
    add_custom_target(${name} ALL DEPENDS ${link})
    set(command ${CMAKE_CROSSCOMPILING_EMULATOR} ${link})
  else()
    if(IS_SYMLINK ${link})
      file(REMOVE ${link})  # A linker would write through it, into the shared program.
    endif()
    set(program ${name})
    set(command ${name})
    cairn_gtest_program(${name})
  endif()

  foreach(source IN LISTS T_SOURCES)
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    set_property(TARGET ${program} APPEND PROPERTY CAIRN_SOURCES ${source})
    set_property(TARGET ${program} APPEND PROPERTY CAIRN_TESTS_AND_SOURCES "${name} ${source}")
  endforeach()
  if(NOT CAIRN_BATCHES)
    target_sources(${program} PRIVATE ${T_SOURCES})
  endif()
  target_link_libraries(${program} PRIVATE ${T_LIBS})
  target_compile_options(${program} PRIVATE ${T_OPTIONS})
  cairn_is_in_second_tier(${name} second)
  if(NOT second)
    add_dependencies(first_tier ${name})
  endif()

  # One process runs all cases, because starting hundreds of processes costs more than they do.
  cairn_add_test(${name} ${command} LABELS ${T_LABELS} TIMEOUT ${T_TIMEOUT}
                 ENVIRONMENT ${T_ENVIRONMENT} PROPERTIES ${T_PROPERTIES})
endfunction()
