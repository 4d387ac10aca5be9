// Where kvd begins: apart, so that a test can make a program of the rest.
#include "cairn/kv/store.h"
#include "tools/kvd/kvd.h"

int main(int argc, char** argv) {
  return cairn::tools::kvd_main(std::vector<std::string>(argv + 1, argv + argc),
                                cairn::kv::Store::open);
}
