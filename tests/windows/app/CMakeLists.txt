# A program of somebody else's, against the installed library: the README's example, and all public
# headers before and after <windows.h>. The stage windows builds it, and so does the job for MSVC.
cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES CXX)
find_package(cairn CONFIG REQUIRED)

file(READ ../../../README.md readme)
string(REGEX MATCH "```cpp\r?\n([^`]+)```" example "${readme}")
file(WRITE ${PROJECT_BINARY_DIR}/main.cc "${CMAKE_MATCH_1}")

cmake_path(SET include NORMALIZE ${cairn_DIR}/../../../include)
file(GLOB_RECURSE headers RELATIVE ${include} ${include}/cairn/*.h)
list(TRANSFORM headers REPLACE ".+" "#include <\\0>\n")
string(JOIN "" all ${headers})
# Asio demands that <winsock2.h> comes before a full <windows.h>.
set(windows "#include <winsock2.h>\n#include <windows.h>\n")
set(use "[[maybe_unused]] static const cairn::kv::LeaseRequest kGrant{.near = \"key\"};\n")
file(WRITE ${PROJECT_BINARY_DIR}/windows_first.cc "${windows}${all}${use}")
file(WRITE ${PROJECT_BINARY_DIR}/windows_last.cc
     "#include <cairn/kv/store.h>\n#include <windows.h>\n#include <cairn/kv/client.h>\n"
     "#include <cairn/kv/windows_macros.h>\n${use}")

add_executable(app ${PROJECT_BINARY_DIR}/main.cc ${PROJECT_BINARY_DIR}/windows_first.cc
                   ${PROJECT_BINARY_DIR}/windows_last.cc)
target_link_libraries(app PRIVATE cairn::kv)
