// A database with keys in the form of items, between a record below them and one above.
#pragma once

#include <gtest/gtest.h>

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "kv/engine/storage/database.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {

class ItemsOnDisk : public ::testing::Test {
 protected:
  using Disk = wal::MemoryFileSystem;
  using Items = std::map<std::string, std::string>;
  static constexpr int kRun = 400;  // So many items fill more than half of the write buffer.

  void open(wal::Executor* background = nullptr) {
    std::string detail;
    database_.reset();
    database_ = Database::open(*disk_, "d", options_, background, &detail).value();
  }
  static std::string name(int index) { return std::to_string(100'000 + index); }
  /// Puts the run with this number, and notes `mark` in its values and in the two other records.
  bool write_run(int number, char mark) {
    RecordBatch batch;
    for (const std::string& key : {below_, above_}) batch.put(key, std::string(1, mark));
    for (int i = number * kRun; i < (number + 1) * kRun; ++i)
      batch.put(prefix_ + name(i), std::string(300, mark));
    return database_->write(batch, {}).has_value();
  }
  bool flush() {
    const auto is_done = std::make_shared<bool>(false);
    database_->flush([is_done](const auto& point) { *is_done = point.has_value(); });
    return *is_done;
  }
  [[nodiscard]] std::string get(const std::string& key) const {
    std::string value;
    return database_->get(key, &value).value() ? value : "absent";
  }
  [[nodiscard]] EngineResult<Items> scan(const Moment& moment, const std::string& from = "",
                                         std::size_t limit = SIZE_MAX) const {
    Items items;
    Cursor cursor(*database_, prefix_, moment, true, Cursor::Begin::kNowhere);
    for (cursor.seek(from); cursor.valid() && items.size() < limit; cursor.next()) {
      EXPECT_TRUE(items.empty() || items.rbegin()->first < cursor.key());
      items.emplace_hint(items.end(), cursor.key(), cursor.value());
    }
    if (auto done = cursor.status(); !done) return done.error();
    return items;
  }
  [[nodiscard]] Items scan() const { return scan(database_->moment()).value(); }

  const std::string prefix_ = std::string(kGenerationPrefixBytes + 1, '\1');
  const std::string below_ = std::string(1, '\0'), above_ = "z";
  EngineOptions options_{.write_buffer_bytes = 256u << 10};
  std::unique_ptr<Disk> disk_ = std::make_unique<Disk>();
  std::unique_ptr<Database> database_;
};

}  // namespace cairn::kv::test
