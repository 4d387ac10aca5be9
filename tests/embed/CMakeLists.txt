# Projects that know Cairn only as its users do: they find the installed package, fetch the sources
# from a git URL, or have them as a subdirectory. CTest builds and runs them (label embed).
set(stage ${PROJECT_BINARY_DIR}/embed/stage)
set(flags "-DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}"
          "-DCMAKE_EXE_LINKER_FLAGS=${CMAKE_EXE_LINKER_FLAGS}"
          "-DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE}"
          "-DCMAKE_CXX_FLAGS_RELEASE=${CMAKE_CXX_FLAGS_RELEASE}"
          "-DCAIRN_WERROR=${CAIRN_WERROR}" "-DCAIRN_SANITIZE=${CAIRN_SANITIZE}")

set(installed LABELS embed TIMEOUT 900 PROPERTIES FIXTURES_REQUIRED stage)

cairn_add_test(embed_install ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR} --prefix ${stage}
               LABELS embed PROPERTIES FIXTURES_SETUP stage)

# embed_project(name CMAKE-OPTIONS... ...) takes the options of cairn_add_test too.
function(embed_project name)
  cmake_parse_arguments(E "" TIMEOUT "LABELS;PROPERTIES" ${ARGN})
  cairn_add_test(embed_${name} ${CMAKE_CTEST_COMMAND}
    --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/${name} ${PROJECT_BINARY_DIR}/embed/${name}
    --build-generator ${CMAKE_GENERATOR} --build-noclean --build-target consumer
    --build-options ${flags} ${E_UNPARSED_ARGUMENTS}
    --test-command ${PROJECT_BINARY_DIR}/embed/${name}/consumer
    LABELS ${E_LABELS} TIMEOUT ${E_TIMEOUT} PROPERTIES ${E_PROPERTIES})
endfunction()
embed_project(find_package -DCMAKE_PREFIX_PATH=${stage} ${installed})
embed_project(simulated -DCMAKE_PREFIX_PATH=${stage} ${installed})

cairn_add_test(embed_library_alone ${CMAKE_COMMAND} -DBUILD=${PROJECT_BINARY_DIR}
  -DBINARY=${PROJECT_BINARY_DIR}/embed/library_alone -DCXX=${CMAKE_CXX_COMPILER}
  -DBoost_DIR=${Boost_DIR} -P ${CMAKE_CURRENT_SOURCE_DIR}/library_alone.cmake LABELS embed)

# The examples are compiled without optimisation, and run side by side because some wait for a ttl.
cairn_add_test(embed_examples ${CMAKE_CTEST_COMMAND}
  --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/examples ${PROJECT_BINARY_DIR}/embed/examples
  --build-generator ${CMAKE_GENERATOR} --build-noclean
  --build-options ${flags} -DCMAKE_CXX_FLAGS_RELEASE=-O0 -DCMAKE_PREFIX_PATH=${stage}
  --test-command ${CMAKE_CTEST_COMMAND} --parallel 6 --output-on-failure ${installed})

if(NOT CAIRN_SANITIZE)
  cairn_python_test(embed_linking linking_test.py ${installed}
    ENVIRONMENT CAIRN_PREFIX=${stage} CXX=${CMAKE_CXX_COMPILER} CAIRN_CMAKE=${CMAKE_COMMAND}
                PKG_CONFIG_PATH=${stage}/${CMAKE_INSTALL_LIBDIR}/pkgconfig Boost_DIR=${Boost_DIR}
                CAIRN_BUILD_TYPE=$<CONFIG>)
endif()

embed_project(add_subdirectory -DCAIRN_SOURCE_DIR=${PROJECT_SOURCE_DIR} LABELS full TIMEOUT 1800)

# This project compiles the library again, for once unoptimised.
# It takes clang where there is one, which needs half of gcc's time for that.
find_program(CAIRN_FETCH_COMPILER NAMES clang++-22 ${CMAKE_CXX_COMPILER})
set(repository ${PROJECT_BINARY_DIR}/embed/cairn.git)
cairn_add_test(embed_publish ${CMAKE_CURRENT_SOURCE_DIR}/publish.sh ${PROJECT_SOURCE_DIR} ${repository}
               LABELS full PROPERTIES FIXTURES_SETUP published)
embed_project(fetch_content -DCAIRN_URL=file://${repository} -DCMAKE_BUILD_TYPE=Debug
              -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCAIRN_BATCH_SIZE=64
              -DCMAKE_CXX_COMPILER=${CAIRN_FETCH_COMPILER} -DCAIRN_WERROR=OFF
              LABELS full TIMEOUT 900 PROPERTIES FIXTURES_REQUIRED published FIXTURES_SETUP fetched)
cairn_add_test(embed_coroutines ${PROJECT_BINARY_DIR}/embed/fetch_content/coroutines
               LABELS full PROPERTIES FIXTURES_REQUIRED fetched)

cairn_add_test(embed_optimised ${CMAKE_COMMAND} -DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/add_subdirectory
  -DBINARY=${PROJECT_BINARY_DIR}/embed/optimised -DCAIRN_SOURCE_DIR=${PROJECT_SOURCE_DIR}
  -DCXX=${CMAKE_CXX_COMPILER} -DCXX_ID=${CMAKE_CXX_COMPILER_ID}
  -P ${CMAKE_CURRENT_SOURCE_DIR}/optimised.cmake LABELS embed TIMEOUT 900)
