// Where kvd begins: apart, so that a test can make a program of the rest.
#include "cairn/kv/store.h"
#include "tools/kvd/kvd.h"
#include "tools/lib/port/program.h"

int main(int argc, char** argv) {
  return cairn::tools::kvd_main(cairn::tools::program_arguments(argc, argv),
                                cairn::kv::Store::open);
}
