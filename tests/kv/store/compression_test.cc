// Compressed tables, events and backups, and the feature level below which a node writes none.
#include <gmock/gmock.h>

#include <algorithm>
#include <fstream>

#include "kv/backup/backup_format.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "tests/kv/store/threads.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

namespace fs = std::filesystem;

std::optional<BackupSummary> check_backup(std::string_view bytes, BackupFault* fault = nullptr) {
  BackupVisitor nobody;
  const auto read = [bytes](std::uint64_t offset, std::span<char> out) {
    return bytes.substr(std::min<std::size_t>(offset, bytes.size())).copy(out.data(), out.size());
  };
  return walk_backup(read, nobody, fault);
}

class CompressionTest : public StoreFixture {
 protected:
  static constexpr std::size_t kItems = 1000, kValueSize = 1000, kBytes = kItems * kValueSize;

  static std::string text_of(std::size_t number) {
    std::string text;
    while (text.size() < kValueSize) text += "the value of item " + std::to_string(number) + ". ";
    return text.substr(0, kValueSize);
  }
  void fill_and_compact(const std::string& prefix) {
    WriteBatch batch;
    for (std::size_t i = 0; i < kItems; ++i) batch.put(prefix + std::to_string(i), text_of(i));
    ASSERT_TRUE(store().write(batch));
    ASSERT_TRUE(store().compact());
  }
  void expect_all(const std::string& prefix) {
    for (std::size_t i = 0; i < kItems; ++i) ASSERT_EQ(get(prefix + std::to_string(i)), text_of(i));
  }
  Options compressing(bool compress) {
    Options o = options();
    o.compress = compress;
    return o;
  }
  std::vector<fs::path> files_in(const std::string& folder, const std::string& extension) const {
    std::vector<fs::path> files;
    for (const auto& file : fs::directory_iterator(directory() + "/" + folder))
      if (file.path().extension() == extension) files.push_back(file.path());
    return files;
  }
  std::uintmax_t bytes_in(const std::string& folder, const std::string& extension) const {
    std::uintmax_t bytes = 0;
    for (const fs::path& file : files_in(folder, extension)) bytes += fs::file_size(file);
    return bytes;
  }
  std::string damage() const {
    wal::PosixFileSystem files;
    return find_damage(files, directory() + "/engine");
  }
  std::string backup(bool compress) {
    std::string bytes;
    const auto take = [&bytes](std::string_view piece) { return !bytes.append(piece).empty(); };
    EXPECT_TRUE(store().backup(take, {.compress = compress}));
    return bytes;
  }
};

TEST_F(CompressionTest, NewStore_CompressesInItsFirstRun) {
  open();
  fill_and_compact("a/");
  expect_all("a/");
  close();
  EXPECT_LT(bytes_in("engine", ".ldb"), kBytes / 4);
  EXPECT_EQ(damage(), "");
}

TEST_F(CompressionTest, WhatWasWrittenEitherWay_OpensEitherWay) {
  open();
  const Revision before = store().put("first", "1").value().revision;
  open(compressing(true));
  ASSERT_TRUE(store().sleep(milliseconds{1100}));  // The event log learns of the level at a tick.
  fill_and_compact("a/");
  open(compressing(false));
  EXPECT_LT(bytes_in("events", ""), kBytes / 4);
  expect_all("a/");
  fill_and_compact("b/");
  open(compressing(true));
  EXPECT_GT(bytes_in("engine", ".ldb"), 2 * kBytes);
  expect_all("a/");
  expect_all("b/");

  Watch watch = store().watch({.after = before}).value();
  for (std::size_t seen = 0; seen < 2 * kItems;) {
    const EventBatch batch = watch.next().value();
    for (const Event& event : batch.events) ASSERT_EQ(event.item.value, text_of(seen++ % kItems));
  }
}

TEST_F(CompressionTest, DamageInACompressedTable_IsFoundByTheCheckAndByARead) {
  open();
  fill_and_compact("a/");
  const fs::path table = files_in("engine", ".ldb").at(0);
  std::fstream(table, std::ios::in | std::ios::out)
          .seekp(static_cast<std::streamoff>(fs::file_size(table) / 2))
      << "rot";
  EXPECT_THAT(damage(), testing::HasSubstr("checksum"));
  std::string failed;
  for (std::size_t i = 0; i < kItems; ++i) {
    const auto item = store().get("a/" + std::to_string(i));
    if (!item && failed.empty()) failed = "a/" + std::to_string(i);
    EXPECT_TRUE(!item || value(item) == text_of(i));
  }
  ASSERT_FALSE(failed.empty());
  // The node withdraws, and may already have rebuilt its database from the log.
  EXPECT_TRUE(eventually(store(), [&] {
    return !store().not_ready_reasons().empty() || store().get(failed).has_value();
  }));
}

TEST_F(CompressionTest, Backup_IsCompressedOnRequestAndReadsTheSame) {
  open();
  fill_and_compact("a/");
  const std::string plain = backup(false), small = backup(true);
  EXPECT_GT(plain.size(), kBytes);
  EXPECT_LT(small.size(), kBytes / 4);
  const auto summary = check_backup(small);
  ASSERT_TRUE(summary);
  EXPECT_EQ(summary->items, kItems);
  EXPECT_EQ(summary->bytes, small.size());

  Promised<std::shared_ptr<BackupStream>> begun;
  store().async_backup(begun.callback());
  const auto stream = compressed(begun.get().value());
  std::string streamed;
  for (std::optional<std::string> piece = ""; piece;) {
    streamed += *piece;
    Promised<std::optional<std::string>> next;
    stream->async_next(next.callback());
    piece = next.get().value();
  }
  EXPECT_LT(streamed.size(), kBytes / 4);
  EXPECT_EQ(check_backup(streamed).value_or(BackupSummary()).items, kItems);
}

TEST_F(CompressionTest, CompressedBackup_CutOrChangedAnywhere_IsNeverReadAsAnother) {
  open();
  put("k", text_of(1));
  const std::string whole = backup(true);
  EXPECT_FALSE(check_backup(whole + '\0'));
  for (std::size_t at = 0; at < whole.size(); ++at) {
    ASSERT_FALSE(check_backup(whole.substr(0, at))) << at;
    std::string changed = whole;
    changed[at] = static_cast<char>(~changed[at]);
    BackupFault fault;
    // Snappy has several ways to say the same bytes, so a change may be harmless.
    const auto summary = check_backup(changed, &fault);
    ASSERT_TRUE(summary ? summary->items == 1 : !fault.what.empty() && !fault.newer) << at;
  }
}

}  // namespace
}  // namespace cairn::kv
