# What keeps a build short: batches of sources, precompiled headers, and little optimisation of code
# whose speed does not matter. docs/building.md has the reasons and the figures.

cmake_host_system_information(RESULT cairn_mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cairn_cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR cairn_mebibytes_a_core "${cairn_mebibytes} / ${cairn_cores}")

# Each batch reads and instantiates the common headers again, so large ones cost the least processor
# time. But they need more memory, and would leave many cores idle.
set(cairn_batch_size 32)
if(cairn_cores LESS_EQUAL 4 AND cairn_mebibytes_a_core GREATER 6000)
  set(cairn_batch_size 128)
endif()
option(CAIRN_BATCHES "Compile several sources of a target as one" ON)
set(CAIRN_BATCH_SIZE ${cairn_batch_size} CACHE STRING "The most sources in one batch")
# These two make the build after an edit shorter, and the first build a third longer.
string(COMPARE EQUAL "${PROJECT_IS_TOP_LEVEL} ${CMAKE_BUILD_TYPE}" "ON Debug" cairn_is_for_editing)
option(CAIRN_FOLDER_BATCHES "Give each folder of a large library a batch" ${cairn_is_for_editing})
option(CAIRN_SEPARATE_TESTS "Give each test a program of its own" ${cairn_is_for_editing})
set(CAIRN_FOLDER_BATCH_SIZE 20 CACHE STRING "The most sources in the batch of a folder")
option(CAIRN_LIGHT_COLD_CODE "In a plain release build, compile rarely run code with -Og" ON)

# Huge pages save a compiler up to a tenth of its time.
set(cairn_with_huge_pages env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)

# A subproject gets the presets' settings, in its own folders only. That excludes a project whose
# commands pass through a compiler cache or an analyser, which may refuse precompiled headers. Nor
# does clang get those unasked, since it fails where gcc ignores one that does not fit the flags.
get_property(cairn_global_launcher GLOBAL PROPERTY RULE_LAUNCH_COMPILE)
get_directory_property(cairn_top_launcher DIRECTORY ${CMAKE_SOURCE_DIR} RULE_LAUNCH_COMPILE)
file(REAL_PATH "${CMAKE_CXX_COMPILER}" cairn_real_compiler)
if(NOT PROJECT_IS_TOP_LEVEL AND CMAKE_HOST_LINUX
   AND NOT (CMAKE_CXX_COMPILER_LAUNCHER OR cairn_global_launcher OR cairn_top_launcher
            OR CMAKE_CXX_CLANG_TIDY OR CMAKE_CXX_INCLUDE_WHAT_YOU_USE
            OR cairn_real_compiler MATCHES "(ccache|distcc|icecc)$"))
  if(NOT CAIRN_ACCELERATE)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${cairn_with_huge_pages})
  endif()
  if(NOT DEFINED CAIRN_PRECOMPILE AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS
     AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(CAIRN_PRECOMPILE ON)
  endif()
endif()
option(CAIRN_PRECOMPILE "Precompile the headers of the standard library, Boost and GoogleTest" OFF)

option(CAIRN_ACCELERATE "Use ccache and mold if they are installed" OFF)
if(CAIRN_ACCELERATE AND NOT CMAKE_HOST_WIN32)
  find_program(CAIRN_CCACHE ccache)
  find_program(CAIRN_MOLD mold)
  mark_as_advanced(CAIRN_CCACHE CAIRN_MOLD)
  if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${cairn_with_huge_pages})
    if(CAIRN_CCACHE)
      list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_SLOPPINESS=pch_defines,time_macros
           ${CAIRN_CCACHE})
    endif()
  endif()
  if(CAIRN_MOLD AND NOT WIN32 AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld")
    include(CheckLinkerFlag)
    check_linker_flag(CXX -fuse-ld=mold CAIRN_MOLD_WORKS)
    if(CAIRN_MOLD_WORKS)
      string(APPEND CMAKE_EXE_LINKER_FLAGS " -fuse-ld=mold")
    endif()
  endif()
endif()

# gcc's garbage collector walks the whole precompiled header each time. Where there are 2 GiB for
# each core, it need not run before 1 GiB is used.
if(CAIRN_PRECOMPILE AND cairn_mebibytes_a_core GREATER 2048)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
endif()

# gcc would inline a recursive function into itself eight deep: two kilobytes for each std::map.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=max-inline-recursive-depth-auto=0>)

# Of an inline function's copies the linker keeps the first, which should be a library's optimised
# one and not a test's. Unlike the default linker, mold accepts libraries ahead of their users.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_EXE_LINKER_FLAGS MATCHES "mold")
  string(REPLACE "<OBJECTS> -o <TARGET> <LINK_LIBRARIES>" "<LINK_LIBRARIES> <OBJECTS> -o <TARGET>"
                 CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

# The level of optimisation is ours to choose if the build type is none or Release, nobody has given
# flags for it, and no tool needs all code to be compiled alike.
get_directory_property(cairn_inherited_options COMPILE_OPTIONS)
string(STRIP "${CMAKE_CXX_FLAGS_RELEASE_INIT}" cairn_usual_release_flags)
set(cairn_chooses_optimisation OFF)
set(cairn_lightens_cold_code OFF)
if(NOT MSVC AND NOT CMAKE_CONFIGURATION_TYPES
   AND NOT "${CMAKE_CXX_FLAGS};${cairn_inherited_options}" MATCHES "(^|[ ;:])-O"
   AND (NOT CMAKE_BUILD_TYPE OR (CMAKE_BUILD_TYPE STREQUAL "Release"
                                 AND CMAKE_CXX_FLAGS_RELEASE STREQUAL cairn_usual_release_flags)))
  set(cairn_chooses_optimisation ON)
  if(NOT (CAIRN_SANITIZE OR CAIRN_COVERAGE OR CAIRN_LTO OR CAIRN_PROFILE))
    set(cairn_lightens_cold_code ${CAIRN_LIGHT_COLD_CODE})
  endif()
endif()

# Gives each folder of a large library a batch of its own, so that an edit compiles little again. A
# large folder is divided evenly, and a small one joins the batch before it if both fit.
function(cairn_batch_by_folder target)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.cc$")
  list(LENGTH sources count)
  if(count LESS_EQUAL 32)
    return()  # Each further batch would cost as much as several of its sources.
  endif()
  list(TRANSFORM sources REPLACE "/?[^/]+$" "/" OUTPUT_VARIABLE folders)
  set(all_folders ${folders})
  list(REMOVE_DUPLICATES folders)
  list(SORT folders)
  set(limit ${CAIRN_FOLDER_BATCH_SIZE})
  set(batch 0)
  set(filled 0)
  foreach(folder IN LISTS folders)
    set(members "")
    foreach(source its_folder IN ZIP_LISTS sources all_folders)
      if(its_folder STREQUAL folder)
        list(APPEND members ${source})
      endif()
    endforeach()
    list(LENGTH members count)
    math(EXPR pieces "(${count} + ${limit} - 1) / ${limit}")
    math(EXPR piece "(${count} + ${pieces} - 1) / ${pieces}")
    math(EXPR together "${filled} + ${piece}")
    set(placed 0)
    foreach(source IN LISTS members)
      if((placed EQUAL 0 AND together GREATER limit) OR placed EQUAL piece)
        math(EXPR batch "${batch} + 1")
        set(filled 0)
        set(placed 0)
      endif()
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${batch})
      math(EXPR filled "${filled} + 1")
      math(EXPR placed "${placed} + 1")
    endforeach()
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
endfunction()

# Compiles the target's sources in batches. Warnings that would take a batch for one file are left
# to tools/dev/clang_syntax.py, which reads each source alone and so finds missing includes too.
function(cairn_batches target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${CAIRN_BATCHES}
                                             UNITY_BUILD_BATCH_SIZE ${CAIRN_BATCH_SIZE})
  if(CAIRN_BATCHES AND CAIRN_FOLDER_BATCHES AND target MATCHES "^cairn_")
    # It waits for the end of the folder, because a library may get further sources.
    cmake_language(EVAL CODE "cmake_language(DEFER CALL cairn_batch_by_folder ${target})")
  endif()
  if(NOT CAIRN_BATCHES AND NOT MSVC)
    target_compile_options(${target} PRIVATE -Wshadow)
  elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)
  endif()
endfunction()

# cairn_compile_alone(sources...): keeps the sources out of every batch, for example because their
# local names clash with those of another source. Call it where the target is made.
function(cairn_compile_alone)
  set_source_files_properties(${ARGN} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# Every target is of one kind, which decides its optimisation and its precompiled header:
#
#   core         What a simulated node runs. Tests spend their time here, so it is always optimised.
#   cold         What hardly shows in a profile of requests, restores and the simulator.
#   edge         Doors and programs. They are not optimised under sanitizers.
#   test         Tests that leave the work to what they call. They are never optimised.
#   busy_test    Tests that compute for seconds themselves.
function(cairn_kind_of target result)
  get_target_property(is_cold ${target} CAIRN_COLD)
  set(edges "bench_load.*|client|http|kv|kv_(door.*|key_value|offline)|net_(stream|tls)|server|sim_tool|tools")
  if(target MATCHES "^(raft|raft_random|wal|kv_placement|capacity_model)_tests?$")
    set(${result} busy_test PARENT_SCOPE)
  elseif(target MATCHES "_tests?$|^(removed_files|shared_main)$")
    set(${result} test PARENT_SCOPE)
  elseif(CAIRN_SANITIZE AND (NOT target MATCHES "^cairn_" OR target MATCHES "^cairn_(${edges})$"))
    set(${result} edge PARENT_SCOPE)
  elseif(is_cold OR (cairn_lightens_cold_code AND target STREQUAL "kvctl"))
    set(${result} cold PARENT_SCOPE)
  else()
    set(${result} core PARENT_SCOPE)
  endif()
endfunction()

# Sets the options in which a target and its precompiled header must agree.
function(cairn_options_of_kind target kind)
  # A program that has us in its tree and chose no build type would get a store several times slower.
  if(NOT CMAKE_BUILD_TYPE AND cairn_chooses_optimisation)
    target_compile_options(${target} PRIVATE -O2)
  endif()
  if(kind STREQUAL "test" OR kind STREQUAL "edge")
    target_compile_options(${target} PRIVATE -O0)
  elseif(kind STREQUAL "cold")
    # Without the passes of -O2, gcc takes values in optionals and variants for uninitialised.
    target_compile_options(${target} PRIVATE -Og $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
  elseif(kind STREQUAL "busy_test")
    target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
  endif()
  if(NOT kind MATCHES "test")
    target_compile_definitions(${target} PRIVATE ${cairn_steady_waits})
  endif()
  if(CAIRN_COVERAGE AND NOT kind MATCHES "test")
    target_compile_options(${target} PRIVATE --coverage -O1 -fprofile-abs-path)
  endif()
  if(kind MATCHES "test" AND CAIRN_SANITIZE MATCHES "undefined")
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)  # what they call is checked
  endif()
  if(CAIRN_PRECOMPILE AND NOT WIN32)
    # Programs would get -fPIE, and some builds of our dependencies bring -pthread along.
    target_compile_options(${target} PRIVATE -fPIC -pthread
                           "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
  endif()
endfunction()

# Makes the target `owner`, whose header all targets of that kind share.
function(cairn_precompile owner kind)
  set(headers <algorithm> <array> <atomic> <chrono> <deque> <functional> <map> <memory> <mutex>
              <optional> <set> <span> <stop_token> <string> <unordered_map> <variant> <vector>
              <boost/system/result.hpp>)
  if(kind MATCHES "test")
    list(APPEND headers <filesystem> <future> <gmock/gmock.h> <gtest/gtest.h>)
  endif()
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cc CONTENT "")
  add_library(${owner} OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
  target_compile_features(${owner} PRIVATE cxx_std_23)
  set_target_properties(${owner} PROPERTIES CXX_EXTENSIONS OFF EXCLUDE_FROM_ALL ON)
  target_link_libraries(${owner} PRIVATE Boost::headers)
  if(kind MATCHES "test")
    target_link_libraries(${owner} PRIVATE GTest::gmock)
  endif()
  target_precompile_headers(${owner} PRIVATE ${headers})
  cairn_options_of_kind(${owner} ${kind})
endfunction()

# Applies all of the above to a target.
function(cairn_shorten_build target)
  cairn_batches(${target})
  # A library need not wait for those that it links, except for the headers that they generate.
  set_target_properties(${target} PROPERTIES OPTIMIZE_DEPENDENCIES ON)
  cairn_kind_of(${target} kind)
  cairn_options_of_kind(${target} ${kind})
  if(CAIRN_PRECOMPILE)
    set(owner precompiled_${kind})
    if(NOT PROJECT_IS_TOP_LEVEL)
      set(owner cairn_${owner})  # All other names belong to the user's project.
    endif()
    if(NOT TARGET ${owner})
      cairn_precompile(${owner} ${kind})
    endif()
    target_precompile_headers(${target} REUSE_FROM ${owner})
  endif()
endfunction()
