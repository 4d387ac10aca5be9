# cmake -DSOURCE=… -DBINARY=… -DCAIRN_SOURCE_DIR=… -DCXX=… -P optimised.cmake: a program that has
# Cairn in its source tree and chose no flags gets an optimised library. Flags of its own hold, and
# its own files stay as they are. It builds only the libraries that it links.

# Configures with these arguments. The levels of optimisation that the library is compiled with must
# be `of_library`, and that of the program `of_program`.
function(expect_levels of_library of_program)
  execute_process(
    COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${BINARY} -G Ninja -DCMAKE_EXPORT_COMPILE_COMMANDS=ON
            -DCMAKE_CXX_COMPILER=${CXX} -DCAIRN_SOURCE_DIR=${CAIRN_SOURCE_DIR} -DCMAKE_BUILD_TYPE=
            -DCMAKE_CXX_FLAGS= -UCMAKE_CXX_FLAGS_RELEASE -UCAIRN_LIGHT_COLD_CODE
            -UCAIRN_PRECOMPILE -DCMAKE_CXX_COMPILER_LAUNCHER= ${ARGN}
    OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
  file(STRINGS ${BINARY}/compile_commands.json commands REGEX "\"command\":")
  foreach(command IN LISTS commands)
    set(level none)
    if(command MATCHES ".* (-O[^ ]*) ")
      set(level ${CMAKE_MATCH_1})
    endif()
    if(command MATCHES "CMakeFiles/cairn_")
      list(APPEND library ${level})
    else()
      list(APPEND program ${level})
    endif()
  endforeach()
  list(REMOVE_DUPLICATES library)
  list(SORT library)
  list(REMOVE_DUPLICATES program)
  if(NOT library STREQUAL of_library OR NOT program STREQUAL of_program)
    message(FATAL_ERROR "with '${ARGN}' the library has ${library}, and the program ${program}")
  endif()
endfunction()

# A plain build of the project must compile the libraries that it links, and no others.
function(expect_only_linked_libraries)
  execute_process(COMMAND ninja -C ${BINARY} -t commands all OUTPUT_VARIABLE commands
                  COMMAND_ERROR_IS_FATAL ANY)
  if(NOT commands MATCHES "-ffunction-sections [^\n]*CMakeFiles/cairn_kv_node\\.dir")
    message(FATAL_ERROR "cairn_kv_node is not compiled, or not with a section for each function")
  endif()
  if(commands MATCHES "CMakeFiles/(cairn_(sim|http|etcd)[a-z_]*)\\.dir")
    message(FATAL_ERROR "a program that links only cairn::kv compiles ${CMAKE_MATCH_1}")
  endif()
endfunction()

# Of the presets' settings, the library must have those of `expected`, and the program none. Only
# gcc gets them all, so this checks nothing unless -DCXX_ID=GNU is given.
function(expect_shortcuts expected)
  if(NOT CXX_ID STREQUAL "GNU")
    return()
  endif()
  execute_process(COMMAND ninja -C ${BINARY} -t commands all OUTPUT_FILE ${BINARY}/commands
                  COMMAND_ERROR_IS_FATAL ANY)
  file(STRINGS ${BINARY}/commands library REGEX "-o [^ ]*/cairn_raft\\.dir" LIMIT_COUNT 1)
  file(STRINGS ${BINARY}/commands program REGEX "-o [^ ]*/consumer\\.dir")
  string(REGEX MATCHALL "hugetlb|cmake_pch" found "${library}")
  if(NOT found STREQUAL expected OR NOT program OR program MATCHES "hugetlb|cmake_pch|--param")
    message(FATAL_ERROR "expected '${expected}' only for the library:\n${library}\n${program}")
  endif()
endfunction()

expect_levels("-O2;-Og" none)
expect_only_linked_libraries()
expect_shortcuts("hugetlb;cmake_pch")
expect_levels("-O2;-Og" none -DCAIRN_PRECOMPILE=OFF)
expect_shortcuts(hugetlb)
expect_levels("-O2;-Og" none -DCMAKE_CXX_COMPILER_LAUNCHER=env)
expect_shortcuts("")
expect_levels("-O2;-Og" -O3 -DCMAKE_BUILD_TYPE=Release)
expect_levels(-O2 -O3 -DCMAKE_BUILD_TYPE=Release -DCAIRN_LIGHT_COLD_CODE=OFF)
expect_levels(-O1 -O1 -DCMAKE_CXX_FLAGS=-O1)
expect_levels(-O2 -O2 -DCMAKE_BUILD_TYPE=Release -DCMAKE_CXX_FLAGS_RELEASE=-O2)
expect_levels(-Os -Os -DCMAKE_BUILD_TYPE=MinSizeRel)
expect_levels(none none -DCMAKE_BUILD_TYPE=Debug)
