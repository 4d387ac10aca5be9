# What users install or fetch: the Debian packages in a root of their own, and a project that gets
# Cairn by FetchContent. CTest's label is `package`.
if(CAIRN_SANITIZE OR NOT CAIRN_INSTALL)
  return()
endif()

set(options LABELS package TIMEOUT 900)
cairn_add_test(package_make ${CMAKE_CPACK_COMMAND} --config ${PROJECT_BINARY_DIR}/CPackConfig.cmake
               ${options} PROPERTIES FIXTURES_SETUP packages)
cairn_python_test(package_supervisors supervisors_test.py ${PROJECT_SOURCE_DIR} ${options})

function(package_test name folder)
  cairn_python_test(package_${name} ${name}_test.py ${PROJECT_BINARY_DIR}/packages
                    ${PROJECT_SOURCE_DIR}/${folder} ${options} PROPERTIES FIXTURES_REQUIRED packages)
endfunction()
package_test(install tests/embed/find_package)
package_test(containers docs/deploy)
