# What docs/internals/hacking.md says about adding a request. Only the copy that toy_request.py
# makes has the request, and so only there is the test built.
add_test(NAME toy_request_fits
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/toy_request.py --check)
set_tests_properties(toy_request_fits PROPERTIES LABELS style TIMEOUT 60)

file(STRINGS ${PROJECT_SOURCE_DIR}/kv/include/cairn/kv/request.h toy REGEX "struct ToyRequest")
if(toy)
  cairn_test(toy_test LIBS cairn::http cairn::kv cairn::sim cairn::tools SOURCES toy_test.cc)
endif()
