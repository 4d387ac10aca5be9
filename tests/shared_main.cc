// The main() of every GoogleTest program. Several tests of CTest may share a program, each through
// a link with its own name. Started by such a link, the program runs only the cases of that test.
#include "tests/shared_main.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <set>
#include <string>

#include "kv/command/types/invariant.h"

namespace cairn {
namespace {

std::map<std::string_view, std::set<std::string_view>>& files_by_test() {
  static std::map<std::string_view, std::set<std::string_view>> files;
  return files;
}

/// A case from a file that no test has, such as a header, is run by all tests and so is never lost.
bool belongs_elsewhere(const testing::TestInfo& info, std::string_view test) {
  bool is_assigned = false;
  for (const auto& [name, files] : files_by_test()) {
    if (!files.contains(info.file())) continue;
    if (name == test) return false;
    is_assigned = true;
  }
  return is_assigned;
}

/// Adds the cases of the other tests to what the filter excludes. Returns false if one of them has
/// the name of a case of `test`, which would then be excluded too.
bool exclude_all_but(std::string_view test) {
  std::string filter = GTEST_FLAG_GET(filter);
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    std::set<std::string> own, others;
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& info = *suite.GetTestInfo(j);
      (belongs_elsewhere(info, test) ? others : own).insert(info.name());
    }
    if (own.empty()) others = {"*"};
    for (const std::string& name : others) {
      const std::string pattern = std::string(suite.name()) + "." + name;
      if (own.contains(name)) {
        std::cerr << "error: two sources of this program have a case " << pattern << '\n';
        return false;
      }
      filter += filter.find('-') == std::string::npos ? '-' : ':';
      filter += pattern;
    }
  }
  GTEST_FLAG_SET(filter, filter);
  return true;
}

/// The checks stay off for a planted bug, which the test's own assertions must catch.
void check_invariants() {
  if (const char* const bug = std::getenv("CAIRN_BUG"); bug != nullptr && *bug != '\0') return;
  kv::invariant_handler =
      +[](const char* sentence) { ADD_FAILURE() << "an invariant is broken: " << sentence; };
}

}  // namespace

bool assign_to_test(std::string_view name, std::string_view file) {
  files_by_test()[name].insert(file);
  return true;
}

}  // namespace cairn

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  const std::string test = std::filesystem::path(argv[0]).filename().string();
  if (cairn::files_by_test().contains(test) && !cairn::exclude_all_but(test)) return 1;
  cairn::check_invariants();
  return RUN_ALL_TESTS();
}
