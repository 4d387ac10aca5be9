# `cpack` makes two Debian packages: cairn (programs, a systemd unit, a configuration file, a user)
# and libcairn-dev (headers, libraries and the files of find_package).
#
# The components: `programs` and `development`, which `cmake --install` brings too, and `service`,
# whose files belong to a system and are packaged alone.

set(cairn_debian ${PROJECT_SOURCE_DIR}/cmake/debian)
# Relative to the prefix, /usr, so that nothing is ever written outside of what is being packaged.
install(FILES ${cairn_debian}/cairn.service DESTINATION ../lib/systemd/system
        COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${cairn_debian}/cairn.toml DESTINATION ../etc/cairn
        COMPONENT service EXCLUDE_FROM_ALL)
# Debian's zsh looks there for what packages bring.
install(DIRECTORY ${PROJECT_BINARY_DIR}/share/zsh/site-functions/
        DESTINATION share/zsh/vendor-completions COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/cairn RENAME copyright
        COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/libcairn-dev RENAME copyright
        COMPONENT development_copyright EXCLUDE_FROM_ALL)
# These two are compiled in, so their notices go with the packages.
foreach(library xxhash tomlplusplus protozero)
  install(FILES /usr/share/doc/lib${library}-dev/copyright DESTINATION share/doc/cairn
          RENAME copyright.${library} COMPONENT service EXCLUDE_FROM_ALL OPTIONAL)
endforeach()
install(FILES /usr/share/doc/libxxhash-dev/copyright DESTINATION share/doc/libcairn-dev
        RENAME copyright.xxhash COMPONENT development_copyright EXCLUDE_FROM_ALL OPTIONAL)

# A compiler from outside the distribution needs newer runtime libraries than the system has, so the
# programs bring them, also in the build tree. Linked statically, they would clash with the copies
# that LevelDB loads.
foreach(library libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${library}
                  OUTPUT_VARIABLE cairn_runtime OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH "${cairn_runtime}" cairn_runtime)
  if(NOT EXISTS "${cairn_runtime}" OR cairn_runtime MATCHES "^(/usr)?/lib")
    continue()
  endif()
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/lib/cairn)
  file(CREATE_LINK ${cairn_runtime} ${PROJECT_BINARY_DIR}/lib/cairn/${library} SYMBOLIC)
  install(CODE "
    set(folder \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/cairn\")
    file(MAKE_DIRECTORY \"\${folder}\")
    execute_process(COMMAND \"${CMAKE_STRIP}\" -o \"\${folder}/${library}\" \"${cairn_runtime}\"
                    COMMAND_ERROR_IS_FATAL ANY)" COMPONENT programs)
  install(FILES /usr/share/doc/libstdc++6/copyright DESTINATION share/doc/cairn
          RENAME copyright.gcc COMPONENT service EXCLUDE_FROM_ALL OPTIONAL)
  set_target_properties(kvd kvctl kvbench kvsim PROPERTIES
                        INSTALL_RPATH $ORIGIN/../lib/cairn BUILD_WITH_INSTALL_RPATH ON)
endforeach()

if(CAIRN_ETCD AND NOT CAIRN_HAS_ETCD)
  set(CPACK_PROJECT_CONFIG_FILE ${PROJECT_SOURCE_DIR}/cmake/CairnPackageLacksEtcd.cmake)
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME cairn)
set(CPACK_PACKAGE_VENDOR Cairn)
set(CPACK_PACKAGE_CONTACT "The authors of Cairn <cairn@localhost>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)

set(CPACK_COMPONENTS_ALL programs service development development_copyright)
set(CPACK_COMPONENT_PROGRAMS_GROUP cairn)
set(CPACK_COMPONENT_SERVICE_GROUP cairn)
set(CPACK_COMPONENT_DEVELOPMENT_GROUP development)
set(CPACK_COMPONENT_DEVELOPMENT_COPYRIGHT_GROUP development)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_CAIRN_PACKAGE_NAME cairn)
set(CPACK_DEBIAN_CAIRN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_CAIRN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_CAIRN_PACKAGE_DEPENDS "adduser, init-system-helpers (>= 1.54~)")
set(CPACK_DEBIAN_CAIRN_PACKAGE_CONTROL_EXTRA
    ${cairn_debian}/conffiles ${cairn_debian}/preinst ${cairn_debian}/postinst
    ${cairn_debian}/prerm ${cairn_debian}/postrm)
set(CPACK_DEBIAN_CAIRN_DESCRIPTION
    "Key-value store with Raft replication
A durable, ordered key-value store that replicates itself. This package has the
server kvd as a systemd service, and kvctl, kvbench and kvsim.")

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libcairn-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "libboost${cairn_boost_version}-dev, libleveldb-dev, libsnappy-dev, libcapnp-dev, libssl-dev")
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION
    "Key-value store with Raft replication, to be embedded
Headers and static libraries of Cairn for C++ programs, found by CMake's
find_package(cairn CONFIG) and by pkg-config.")
include(CPack)
