# cmake -DBUILD=… -DBINARY=… -DCXX=… -DBoost_DIR=… -P library_alone.cmake: the component `library`
# has no program and no simulator, and find_package accepts it. `development` adds the simulator.

# Installs the component, and returns the names of its files.
function(install_component component result)
  file(REMOVE_RECURSE ${BINARY})
  execute_process(COMMAND ${CMAKE_COMMAND} --install ${BUILD} --component ${component}
                          --prefix ${BINARY}/prefix OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
  file(GLOB_RECURSE files RELATIVE ${BINARY}/prefix ${BINARY}/prefix/*)
  set(${result} "${files}" PARENT_SCOPE)
endfunction()

# CMake refuses a package that lacks a linked target, or a file that a target names.
function(configure_against_it project)
  execute_process(COMMAND ${CMAKE_COMMAND} -S ${CMAKE_CURRENT_LIST_DIR}/${project} -B ${BINARY}/build
                          -DCMAKE_PREFIX_PATH=${BINARY}/prefix -DCMAKE_CXX_COMPILER=${CXX}
                          -DBoost_DIR=${Boost_DIR} OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
endfunction()

install_component(library files)
if(files MATCHES "cairn_sim|bin/" OR NOT files MATCHES "client\\.pc.*http\\.pc.*kv\\.pc")
  message(FATAL_ERROR "the component library has these files: ${files}")
endif()
configure_against_it(find_package)
install_component(development files)
configure_against_it(simulated)
