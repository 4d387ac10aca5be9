# The stages stress-quick, stress and power-cuts of tools/test run it.
cairn_test_program(kvstress LIBS cairn::kv cairn::wal
  SOURCES checked_disk.cc life.cc main.cc model.cc nodes.cc reader.cc shape.cc space.cc writer.cc)
