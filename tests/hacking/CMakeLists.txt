# What docs/internals/hacking.md says about adding a request. Only the copy that toy_request.py
# makes has the request, and so only there is the test built.
cairn_python_test(toy_request_fits toy_request.py --check LABELS style)

file(STRINGS ${PROJECT_SOURCE_DIR}/kv/include/cairn/kv/request.h toy REGEX "struct ToyRequest")
if(toy)
  cairn_test(toy_test LIBS cairn::http cairn::kv cairn::sim cairn::tools SOURCES toy_test.cc)
endif()
