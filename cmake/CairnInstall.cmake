# `cmake --install` and the package that find_package(cairn CONFIG) finds.
#
# Our libraries are static, so an installed cairn::kv names what it links privately. It does so by
# targets of our own that cairnConfig.cmake makes from plain library files: a consumer then needs
# none of these packages' CMake files, and no C compiler, which Cap'n Proto's asks for.

include(CMakePackageConfigHelpers)

# The component `library` is what the target cairn_libraries builds, which kvd needs anyway.
# `development` is that and the simulator. CMake's components do not nest, so it calls for the other.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)
install(CODE [[
  if(CMAKE_INSTALL_COMPONENT)
    set(CMAKE_INSTALL_COMPONENT library)
    include("${CMAKE_CURRENT_LIST_FILE}")
    set(CMAKE_INSTALL_COMPONENT development)
  endif()]] COMPONENT development)

set(cairn_package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/cairn)

# "$<LINK_ONLY:CapnProto::capnp>" becomes itself in this build and "$<LINK_ONLY:cairn::capnp_files>"
# in the installed package.
function(cairn_rename_installed_dependencies target)
  get_target_property(libraries ${target} INTERFACE_LINK_LIBRARIES)
  if(NOT libraries)
    return()
  endif()
  set(renamed "")
  foreach(library IN LISTS libraries)
    string(REGEX REPLACE "CapnProto::(capnp|kj)" "cairn::\\1_files" installed "${library}")
    string(REPLACE "OpenSSL::SSL" "cairn::openssl_files" installed "${installed}")
    string(REPLACE "leveldb::leveldb" "cairn::leveldb_files" installed "${installed}")
    string(REPLACE "CairnSnappy::snappy" "cairn::snappy_files" installed "${installed}")
    if(installed STREQUAL library)
      list(APPEND renamed "${library}")
    else()
      list(APPEND renamed "$<BUILD_INTERFACE:${library}>" "$<INSTALL_INTERFACE:${installed}>")
    endif()
  endforeach()
  set_target_properties(${target} PROPERTIES INTERFACE_LINK_LIBRARIES "${renamed}")
endfunction()

# Adds `target` and the static libraries of ours that it brings along to the list `out`. Each stands
# before those that it needs, as a linker wants them.
function(cairn_closure out target)
  get_target_property(real ${target} ALIASED_TARGET)
  if(real)
    set(target ${real})
  endif()
  if(${target} IN_LIST ${out})
    return()
  endif()
  get_target_property(libraries ${target} INTERFACE_LINK_LIBRARIES)
  if(libraries)
    string(REGEX MATCHALL "cairn::[a-z_]+" ours "${libraries}")
    foreach(library IN LISTS ours)
      cairn_closure(${out} ${library})
    endforeach()
  endif()
  set(${out} ${target} ${${out}} PARENT_SCOPE)
endfunction()

cairn_closure(cairn_client_archives cairn_client)
cairn_closure(cairn_kv_archives cairn_kv)
set(cairn_library_archives ${cairn_kv_archives})
cairn_closure(cairn_library_archives cairn_http)
set(cairn_installed ${cairn_library_archives})
cairn_closure(cairn_installed cairn_sim)
add_custom_target(cairn_libraries)
add_dependencies(cairn_libraries ${cairn_library_archives})

# <cairn/kv/error.h> compares this with the Boost headers that a program is compiled with.
math(EXPR cairn_boost_number "${Boost_VERSION_MAJOR} * 1000 + ${Boost_VERSION_MINOR}")
set(cairn_boost_definition CAIRN_BUILT_WITH_BOOST=${cairn_boost_number})
foreach(library IN LISTS cairn_installed)
  target_compile_definitions(${library} INTERFACE $<INSTALL_INTERFACE:${cairn_boost_definition}>)
  cairn_rename_installed_dependencies(${library})
  get_target_property(header_sets ${library} INTERFACE_HEADER_SETS)
  set(export cairnTargets)
  set(component library)
  if(NOT library IN_LIST cairn_library_archives)
    set(export cairnSimTargets)
    set(component development)
  endif()
  set(headers "")
  if(header_sets)
    set(headers FILE_SET HEADERS DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT ${component})
  endif()
  install(TARGETS ${library} EXPORT ${export}
          ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT ${component} ${headers})
endforeach()

install(EXPORT cairnTargets NAMESPACE cairn:: DESTINATION ${cairn_package_dir})
install(EXPORT cairnSimTargets NAMESPACE cairn:: DESTINATION ${cairn_package_dir}
        COMPONENT development)
configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/cmake/cairnConfig.cmake.in ${PROJECT_BINARY_DIR}/cairnConfig.cmake
  INSTALL_DESTINATION ${cairn_package_dir})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/cairnConfigVersion.cmake
                                 COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/cairnConfig.cmake ${PROJECT_BINARY_DIR}/cairnConfigVersion.cmake
        DESTINATION ${cairn_package_dir})
