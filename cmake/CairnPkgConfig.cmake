# A file for each library, and cairn.pc with all of them, for programs that are built without CMake.

# Finds the library files of imported targets. A package manager such as Conan makes interface
# targets, which have no file and name other targets, often inside generator expressions.
function(cairn_library_files result)
  set(pending ${ARGN})
  set(seen "")
  set(files "")
  while(pending)
    list(POP_FRONT pending target)
    if(NOT TARGET ${target} OR target IN_LIST seen)
      continue()
    endif()
    list(APPEND seen ${target})
    get_target_property(kind ${target} TYPE)
    get_target_property(is_imported ${target} IMPORTED)
    if(kind STREQUAL "INTERFACE_LIBRARY")
      get_property(linked TARGET ${target} PROPERTY INTERFACE_LINK_LIBRARIES)
      string(REGEX MATCHALL "[A-Za-z0-9_.+-]+(::[A-Za-z0-9_.+-]+)*" names "${linked}")
      list(APPEND pending ${names})
    elseif(is_imported)
      get_target_property(file ${target} LOCATION)
      if(file)
        list(APPEND files ${file})
      endif()
    endif()
  endwhile()
  set(${result} "${files}" PARENT_SCOPE)
endfunction()

set(cairn_pc_dependencies "")
cairn_library_files(cairn_pc_files leveldb::leveldb CairnSnappy::snappy CapnProto::capnp
                    CapnProto::kj OpenSSL::SSL OpenSSL::Crypto)
foreach(file IN LISTS cairn_pc_files)
  cmake_path(GET file PARENT_PATH folder)
  file(REAL_PATH ${folder} folder)
  if(NOT folder MATCHES "^(/usr)?/lib(64|/${CMAKE_LIBRARY_ARCHITECTURE})?$")
    list(APPEND cairn_pc_dependencies -L${folder} -Wl,-rpath,${folder})
  endif()
endforeach()
list(APPEND cairn_pc_dependencies -lleveldb -lsnappy -lcapnp -lkj -lssl -lcrypto -pthread)
list(REMOVE_DUPLICATES cairn_pc_dependencies)

# A shared LevelDB needs members of std::string, of which our archives have copies. mold takes each
# from the first library that has it, with all else in that object file, such as the simulator.
cairn_library_files(cairn_leveldb_file leveldb::leveldb)
if(cairn_leveldb_file MATCHES "\\.so" AND "stdc++" IN_LIST CMAKE_CXX_IMPLICIT_LINK_LIBRARIES)
  set(cairn_pc_standard_library -lstdc++)
endif()

set(cairn_pc_flags -D${cairn_boost_definition})
get_property(cairn_boost_headers TARGET Boost::headers PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
string(REGEX REPLACE "\\$<\\$<CONFIG:[^>]*>:([^>]*)>" "\\1" cairn_boost_headers "${cairn_boost_headers}")
list(REMOVE_ITEM cairn_boost_headers /usr/include)
foreach(folder IN LISTS cairn_boost_headers)
  string(APPEND cairn_pc_flags " -isystem ${folder}")
endforeach()

# The paths are relative to the file, so `cmake --install --prefix` and a moved tree work.
cmake_path(RELATIVE_PATH CMAKE_INSTALL_FULL_INCLUDEDIR BASE_DIRECTORY ${CMAKE_INSTALL_FULL_LIBDIR}
           OUTPUT_VARIABLE cairn_pc_includes)

# cairn_pc_file(name archives linker-flags...)
function(cairn_pc_file name archives)
  list(TRANSFORM archives PREPEND -l OUTPUT_VARIABLE libraries)
  if(NOT APPLE)
    # Each archive gets a flag of its own, because mold 1.10 never finishes reading a list of them.
    list(TRANSFORM archives REPLACE ".+" "-Wl,--exclude-libs=lib\\0.a" OUTPUT_VARIABLE exclusions)
    list(APPEND exclusions -Wl,-Bsymbolic-functions)  # cairn_library() says why.
  endif()
  string(JOIN " " libraries ${ARGN} ${exclusions} ${cairn_pc_standard_library} ${libraries}
                            ${cairn_pc_dependencies})
  configure_file(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/cairn.pc.in ${PROJECT_BINARY_DIR}/${name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endfunction()

set(cairn_drop_unused -Wl,--gc-sections)
if(APPLE)
  set(cairn_drop_unused -Wl,-dead_strip)
endif()
cairn_pc_file(cairn-client "${cairn_client_archives}" ${cairn_drop_unused})
cairn_pc_file(cairn-kv "${cairn_kv_archives}" ${cairn_drop_unused})
cairn_pc_file(cairn-http "${cairn_library_archives}" ${cairn_drop_unused})
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME development)  # This one links the simulator.
cairn_pc_file(cairn "${cairn_installed}")
