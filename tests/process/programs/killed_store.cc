// usage: killed_store DIRECTORY
// Writes to a store with background syncs, and is killed. old_release.py links it with the
// libraries of a release to make a golden directory, so it uses only the interface of 63f4cf4a.
#include <cairn/kv/store.h>

#include <csignal>
#include <string>

namespace {

using cairn::kv::Store;

Store open_store(const char* directory) {
  return Store::open({.data_dir = directory,
                      .partitions = 2,
                      .segment_bytes = 64u << 10,
                      .storage = cairn::kv::Storage::kBackgroundSync})
      .value();
}

void write_steps(Store& store, int first, int end) {
  for (int step = first; step < end; ++step) {
    const std::string number = std::to_string(step);
    cairn::kv::WriteBatch batch;
    for (const char* key : {"a", "b", "c", "d", "e"}) batch.put(key, number);
    batch.put("step/" + number, number);
    (void)store.write(batch).value();
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  {
    Store store = open_store(argv[1]);
    write_steps(store, 0, 10);  // Closing the store moves these to its tables.
  }
  Store store = open_store(argv[1]);
  write_steps(store, 10, 20);
  store.flush().value();
  write_steps(store, 20, 30);
  return std::raise(SIGKILL);
}
