# What users install or fetch: the Debian packages in a root of their own, and a project that gets
# Cairn by FetchContent. CTest's label is `package`.
if(CAIRN_SANITIZE OR NOT CAIRN_INSTALL)
  return()
endif()

set(options LABELS package TIMEOUT 900)
set(packages ${PROJECT_BINARY_DIR}/packages)
function(package_test name)
  cairn_python_test(package_${name} ${name}_test.py ${packages} ${ARGN} ${options}
                    PROPERTIES FIXTURES_REQUIRED packages)
endfunction()

if(CAIRN_HAS_ETCD)
  set(make ${PROJECT_SOURCE_DIR}/tools/release --build ${PROJECT_BINARY_DIR} ${packages})
  package_test(tarball $<TARGET_FILE:kvd>)
else()
  set(make ${CMAKE_CPACK_COMMAND} --config ${PROJECT_BINARY_DIR}/CPackConfig.cmake)
endif()
cairn_add_test(package_make ${make} ${options} PROPERTIES FIXTURES_SETUP packages)
cairn_python_test(package_supervisors supervisors_test.py ${PROJECT_SOURCE_DIR} ${options})
cairn_python_test(package_quickstart quickstart_test.py ${CAIRN_HAS_ETCD} ${options})
package_test(install ${PROJECT_SOURCE_DIR}/tests/embed/find_package)
package_test(containers)
