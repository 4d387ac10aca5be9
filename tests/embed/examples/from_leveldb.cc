// The manuals of 0.4.0 and 0.5.0 compile the example by this path.
#include "../../../tools/examples/from_leveldb.cc"  // NOLINT(bugprone-suspicious-include)
