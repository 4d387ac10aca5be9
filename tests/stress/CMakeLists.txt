# The stages stress-quick, stress and power-cuts of tools/test run it.
cairn_test_program(kvstress LIBS cairn::bench_load cairn::kv cairn::wal
  SOURCES causes.cc checked_disk.cc damage.cc life.cc main.cc model.cc monitor.cc nodes.cc outage.cc
    lone_writer.cc reach.cc reader.cc shape.cc shared_keys.cc slow_client.cc space.cc writer.cc)

target_compile_definitions(kvstress PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
