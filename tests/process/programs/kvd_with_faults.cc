// kvd with one flag more, over a disk that fails when a test says so (fault_plan.h):
//
//   kvd_with_faults --fail-io FILE [flags of kvd]
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/types/invariant.h"
#include "kv/store/host/store_impl.h"
#include "tests/process/programs/faulty_file_system.h"
#include "tools/kvd/kvd.h"

int main(int argc, char** argv) {
  if (argc < 3 || std::string(argv[1]) != "--fail-io") {
    std::fprintf(stderr, "error: usage: kvd_with_faults --fail-io FILE [flags of kvd]\n");
    return 2;
  }
  const std::string plan = argv[2];
  return cairn::tools::kvd_main(
      std::vector<std::string>(argv + 3, argv + argc), [&plan](cairn::kv::Options options) {
        CAIRN_INVARIANT(!plan.empty(), "the plan of faults has a path");
        return cairn::kv::StoreAccess::open(
            std::move(options), std::make_unique<cairn::process_test::FaultyFileSystem>(plan));
      });
}
