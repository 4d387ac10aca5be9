// A plugin that has a store inside, and shows its host one function.
#include <cairn/kv/store.h>

extern "C" __attribute__((visibility("default"))) bool plugin_keeps_a_key(const char* directory) {
  auto store = cairn::kv::Store::open({.data_dir = directory});
  if (!store || !store->put("greeting", "hello")) return false;
  const auto item = store->get("greeting");
  return item && item->has_value() && (*item)->value == "hello";
}
