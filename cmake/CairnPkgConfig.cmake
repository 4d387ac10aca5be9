# cairn.pc, for programs that are built without CMake. It names every installed library, since a
# linker takes from a static one only what the program uses.

set(cairn_pc_libraries ${cairn_installed})
list(TRANSFORM cairn_pc_libraries PREPEND -l)
if(NOT APPLE)
  # Each archive gets a flag of its own, because mold 1.10 never finishes reading a list of them.
  list(TRANSFORM cairn_installed REPLACE ".+" "-Wl,--exclude-libs=lib\\0.a"
       OUTPUT_VARIABLE cairn_pc_exclusions)
  list(PREPEND cairn_pc_libraries ${cairn_pc_exclusions})
endif()

foreach(target leveldb::leveldb CairnSnappy::snappy CapnProto::capnp CapnProto::kj OpenSSL::SSL
               OpenSSL::Crypto)
  get_target_property(file ${target} LOCATION)
  cmake_path(GET file PARENT_PATH folder)
  file(REAL_PATH ${folder} folder)
  if(NOT folder MATCHES "^(/usr)?/lib(64|/${CMAKE_LIBRARY_ARCHITECTURE})?$")
    list(APPEND cairn_pc_libraries -L${folder} -Wl,-rpath,${folder})
  endif()
endforeach()
list(APPEND cairn_pc_libraries -lleveldb -lsnappy -lcapnp -lkj -lssl -lcrypto -pthread)
list(REMOVE_DUPLICATES cairn_pc_libraries)
list(JOIN cairn_pc_libraries " " cairn_pc_libraries)

set(cairn_pc_flags -D${cairn_boost_definition})
if(CAIRN_PORTABLE)
  list(JOIN cairn_portable_definitions " -D" cairn_pc_definitions)
  string(APPEND cairn_pc_flags " -D${cairn_pc_definitions}")
endif()
get_target_property(cairn_boost_headers Boost::headers INTERFACE_INCLUDE_DIRECTORIES)
list(REMOVE_ITEM cairn_boost_headers /usr/include)
foreach(folder IN LISTS cairn_boost_headers)
  string(APPEND cairn_pc_flags " -isystem ${folder}")
endforeach()

# The paths are relative to the file, so `cmake --install --prefix` and a moved tree work.
cmake_path(RELATIVE_PATH CMAKE_INSTALL_FULL_INCLUDEDIR BASE_DIRECTORY ${CMAKE_INSTALL_FULL_LIBDIR}
           OUTPUT_VARIABLE cairn_pc_includes)
configure_file(${CMAKE_CURRENT_LIST_DIR}/cairn.pc.in ${PROJECT_BINARY_DIR}/cairn.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/cairn.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
