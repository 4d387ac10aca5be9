// A program saves the keys of a store that can neither read its log nor flush its database.
#include <future>
#include <map>
#include <memory>
#include <string>

#include "kv/store/host/store_impl.h"
#include "tests/kv/store/threads.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

TEST(LostLogOfAStore, UnreadableAndWithNoRoomForAFlush_ItsKeysCanStillBeScanned) {
  const auto disk = std::make_shared<wal::MemoryFileSystem>();
  std::promise<Error> failure;
  Options options{.data_dir = "/store", .segment_bytes = 64u << 10};
  options.on_failure = [&failure](const Error& error) { failure.set_value(error); };
  Store store = StoreAccess::open(options, disk).value();
  std::map<std::string, std::string> written, saved;
  for (int i = 0; i < 20; ++i) {
    const std::string key = "order" + std::to_string(i);
    store.put(key, written[key] = std::string(10'000, 'v')).value();
  }
  disk->set_capacity(1);
  const std::vector<std::string> names = disk->list("/store/wal").value();
  for (const std::string& name : names)
    if (name.starts_with("wal-")) disk->resize_file("/store/wal/" + name, 0);

  std::future<Error> reported = failure.get_future();
  ASSERT_EQ(reported.wait_for(seconds{60}), std::future_status::ready);
  const Error error = reported.get();
  EXPECT_EQ(error.code, Errc::kFenced);
  EXPECT_NE(error.detail.find("save the keys"), std::string::npos) << error.detail;
  disk->set_capacity(0);
  EXPECT_EQ(store.put("more", "v").error().code, Errc::kFenced);
  const auto visited = store.for_each({.limit = 7}, [&saved](const Item& item) {
    return saved.emplace(item.key, item.value).second;
  });
  ASSERT_TRUE(visited) << visited.error().message();
  EXPECT_EQ(saved, written);
}

}  // namespace
}  // namespace cairn::kv
