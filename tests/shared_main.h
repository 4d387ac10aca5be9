#pragma once

#include <string_view>

namespace cairn {

/// Records that the cases of the source `file` belong to the test `name` of CTest, and returns
/// true. tools/dev/join_tests.py writes a call for each source.
bool assign_to_test(std::string_view name, std::string_view file);

}  // namespace cairn
