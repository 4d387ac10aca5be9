# Projects that know Cairn only as its users do: they find the installed package, fetch the sources
# from a git URL, or have them as a subdirectory. CTest builds and runs them (label embed).
set(stage ${PROJECT_BINARY_DIR}/embed/stage)
set(flags "-DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}"
          "-DCMAKE_EXE_LINKER_FLAGS=${CMAKE_EXE_LINKER_FLAGS}"
          "-DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE}"
          "-DCMAKE_CXX_FLAGS_RELEASE=${CMAKE_CXX_FLAGS_RELEASE}"
          "-DCAIRN_WERROR=${CAIRN_WERROR}" "-DCAIRN_SANITIZE=${CAIRN_SANITIZE}")

add_test(NAME embed_install
         COMMAND ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR} --prefix ${stage})
set_tests_properties(embed_install PROPERTIES LABELS embed FIXTURES_SETUP stage TIMEOUT 120)

function(embed_project name)
  add_test(NAME embed_${name}
           COMMAND ${CMAKE_CTEST_COMMAND}
                   --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/${name}
                                    ${PROJECT_BINARY_DIR}/embed/${name}
                   --build-generator ${CMAKE_GENERATOR} --build-noclean --build-target consumer
                   --build-options ${flags} ${ARGN}
                   --test-command ${PROJECT_BINARY_DIR}/embed/${name}/consumer)
  set_tests_properties(embed_${name} PROPERTIES LABELS embed TIMEOUT 900)
endfunction()
embed_project(find_package "-DCMAKE_PREFIX_PATH=${stage}")
set_tests_properties(embed_find_package PROPERTIES FIXTURES_REQUIRED stage)
embed_project(simulated "-DCMAKE_PREFIX_PATH=${stage}")
set_tests_properties(embed_simulated PROPERTIES FIXTURES_REQUIRED stage)

# The examples are compiled without optimisation, and run side by side because some wait for a ttl.
add_test(NAME embed_examples
         COMMAND ${CMAKE_CTEST_COMMAND}
                 --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/examples
                                  ${PROJECT_BINARY_DIR}/embed/examples
                 --build-generator ${CMAKE_GENERATOR} --build-noclean
                 --build-options ${flags} -DCMAKE_CXX_FLAGS_RELEASE=-O0 -DCMAKE_PREFIX_PATH=${stage}
                 --test-command ${CMAKE_CTEST_COMMAND} --parallel 6 --output-on-failure)
set_tests_properties(embed_examples PROPERTIES LABELS embed FIXTURES_REQUIRED stage TIMEOUT 900)

if(NOT CAIRN_SANITIZE)
  add_test(NAME embed_linking
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/linking_test.py)
  set(told CAIRN_PREFIX=${stage} CXX=${CMAKE_CXX_COMPILER} CAIRN_CMAKE=${CMAKE_COMMAND}
           PKG_CONFIG_PATH=${stage}/${CMAKE_INSTALL_LIBDIR}/pkgconfig Boost_DIR=${Boost_DIR})
  set_tests_properties(embed_linking PROPERTIES LABELS embed FIXTURES_REQUIRED stage TIMEOUT 900
                                                ENVIRONMENT "${told}")
endif()

embed_project(add_subdirectory "-DCAIRN_SOURCE_DIR=${PROJECT_SOURCE_DIR}")
set_tests_properties(embed_add_subdirectory PROPERTIES LABELS full)

# This project compiles the library again, with no precompiled header and, for once, unoptimised.
# It takes clang where there is one, which needs half of gcc's time for that.
find_program(CAIRN_FETCH_COMPILER NAMES clang++ ${CMAKE_CXX_COMPILER})
set(repository ${PROJECT_BINARY_DIR}/embed/cairn.git)
add_test(NAME embed_publish
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/publish.sh ${PROJECT_SOURCE_DIR} ${repository})
set_tests_properties(embed_publish PROPERTIES LABELS full FIXTURES_SETUP published TIMEOUT 120)
embed_project(fetch_content "-DCAIRN_URL=file://${repository}" -DCMAKE_BUILD_TYPE=Debug
              -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCAIRN_BATCH_SIZE=64
              -DCMAKE_CXX_COMPILER=${CAIRN_FETCH_COMPILER} -DCAIRN_WERROR=OFF)
set_tests_properties(embed_fetch_content PROPERTIES LABELS full FIXTURES_REQUIRED published
                                                    FIXTURES_SETUP fetched)
set(fetched ${PROJECT_BINARY_DIR}/embed/fetch_content)
add_test(NAME embed_coroutines COMMAND ${fetched}/coroutines)
set_tests_properties(embed_coroutines PROPERTIES LABELS full FIXTURES_REQUIRED fetched TIMEOUT 120)

add_test(NAME embed_optimised
         COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/add_subdirectory
                 -DBINARY=${PROJECT_BINARY_DIR}/embed/optimised
                 -DCAIRN_SOURCE_DIR=${PROJECT_SOURCE_DIR} -DCXX=${CMAKE_CXX_COMPILER}
                 -P ${CMAKE_CURRENT_SOURCE_DIR}/optimised.cmake)
set_tests_properties(embed_optimised PROPERTIES LABELS embed TIMEOUT 900)
