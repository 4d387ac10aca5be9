// All file operations run on Worker::kScrub, and so in the order in which they were asked for.
#include "kv/node/hosting/replication/log_archive.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <utility>

#include "kv/command/codec/plain_form.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr const char* kArchivePrefix = "archive-";
/// A block fits one append request, so a member that catches up has each block read once.
constexpr std::uint64_t kArchiveBlockBytesMin = 256u << 10, kArchiveBlockBytesMax = 512u << 10;
/// Limits on one copy step, whose read runs on the log's thread and so delays commits.
constexpr std::uint64_t kArchiveStepBytes = 4u << 20, kArchiveStepEntries = 4096;
constexpr Micros kArchiveRetryAfter = std::chrono::seconds{10};
constexpr raft::Index kWholeArchive = std::numeric_limits<raft::Index>::max();

/// Appends the entries at `offset`. Returns their blocks, or none if that has failed.
std::vector<LogArchive::Block> write_archive_blocks(wal::File& file, std::uint64_t offset,
                                                    const LogArchive::Entries& entries) {
  std::vector<LogArchive::Block> blocks;
  std::string bytes;
  for (auto entry = entries.begin(); entry != entries.end(); ++entry) {
    PlainWriter{bytes}(entry->index, entry->term, entry->kind, entry->data);
    const auto next = std::next(entry);
    if (next != entries.end() && bytes.size() + next->data.size() <= kArchiveBlockBytesMax)
      continue;
    if (!file.write_at(offset, bytes)) return {};
    blocks.push_back({entry->index, entry->term, 0, offset, bytes.size(), hash64(bytes)});
    offset += bytes.size();
    bytes.clear();
  }
  // Sync although the archive need not be durable: many dirty pages would delay the log's syncs.
  if (!file.sync()) return {};
  return blocks;
}

LogArchive::Entries read_archive_block(const wal::File& file, const LogArchive::Block& block,
                                       raft::Index from) {
  std::string bytes(block.bytes, '\0');
  if (!file.read_at(block.offset, bytes) || hash64(bytes) != block.hash) return {};
  LogArchive::Entries entries;
  for (PlainReader read(bytes); !read.done();) {
    wal::LogEntry entry;
    read(entry.index, entry.term, entry.kind, entry.data);
    if (!read.ok()) return {};
    if (entry.index >= from) entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace

LogArchive::LogPtr LogArchive::find(raft::GroupId group) const {
  const auto found = logs_.find(group);
  return found == logs_.end() ? nullptr : found->second;
}

std::string LogArchive::path_of(std::uint64_t file) const {
  return runtime_.options().data_dir + "/wal/" + kArchivePrefix + std::to_string(file);
}

void LogArchive::remove_leftovers() {
  if (std::exchange(removed_leftovers_, true)) return;
  runtime_.executor(Worker::kScrub)
      .post([files = runtime_.seams().files, directory = runtime_.options().data_dir + "/wal/"] {
        const auto names = files->list(directory);
        if (!names) return;
        for (const std::string& name : *names)
          if (name.starts_with(kArchivePrefix)) (void)files->remove(directory + name);
      });
}

bool LogArchive::is_worth_a_block(raft::GroupId group, raft::Index after, raft::Index upto) const {
  return storage_.wal().bytes_between(group, after, std::min(upto, after + kArchiveStepEntries)) >=
         std::min(kArchiveBlockBytesMin, runtime_.options().log_bytes_kept);
}

void LogArchive::extend(raft::GroupId group, raft::Index start, raft::Index upto) {
  LogPtr log = find(group);
  if (!is_worth_a_block(group, log ? log->end : start, upto)) return;
  if (!log) {
    log = logs_[group] = std::make_shared<Log>();
    log->start = log->end = start;
  }
  log->wanted = upto;
  copy_next();
}

void LogArchive::copy_next() {
  if (copying_ || runtime_.now() < retry_at_ || !storage_.has_log()) return;
  const auto is_due = [this](const auto& one) {
    return is_worth_a_block(one.first, one.second->end, one.second->wanted);
  };
  auto due = std::find_if(logs_.upper_bound(copied_last_), logs_.end(), is_due);
  if (due == logs_.end()) due = std::find_if(logs_.begin(), logs_.end(), is_due);
  if (due == logs_.end()) return;
  copying_ = true;
  const raft::GroupId group = copied_last_ = due->first;
  const LogPtr log = due->second;
  const auto was_read = [this, group, log](wal::Result<Entries> entries) {
    if (find(group) != log) return end_step(true);
    if (!entries) return end_step(false);
    write(group, log, std::move(*entries));
  };
  storage_.wal().read(group, log->end + 1, std::min(log->wanted, log->end + kArchiveStepEntries),
                      kArchiveStepBytes, runtime_.guard(was_read));
}

void LogArchive::write(raft::GroupId group, const LogPtr& log, Entries entries) {
  CAIRN_INVARIANT(entries.empty() || entries.front().index == log->end + 1,
                  "the log's archive has no gap");
  if (log->files.empty() || log->last_file_bytes >= runtime_.options().segment_bytes) {
    log->files.push_back(++last_file_);
    log->last_file_bytes = 0;
  }
  const auto blocks = std::make_shared<std::vector<Block>>();
  runtime_.run(
      Worker::kScrub,
      [files = runtime_.seams().files, path = path_of(log->files.back()),
       offset = log->last_file_bytes, entries = std::move(entries), blocks] {
        if (const auto file = files->open(path, wal::OpenMode::kCreate))
          *blocks = write_archive_blocks(**file, offset, entries);
      },
      [this, group, log, blocks] {
        if (find(group) != log) return end_step(true);
        for (Block& block : *blocks) {
          block.file = log->files.back();
          block.bytes_before = std::exchange(log->bytes_ever, log->bytes_ever + block.bytes);
          log->blocks.push_back(block);
          log->last_file_bytes += block.bytes;
          log->end = block.last;
          bytes_ += block.bytes;
          ++blocks_;
        }
        end_step(!blocks->empty());
      });
}

/// Ends a copy step. After a failure the entries stay in the log, subject to the log's limits.
void LogArchive::end_step(bool ok) {
  copying_ = false;
  if (!ok) retry_at_ = runtime_.now() + kArchiveRetryAfter;
  copy_next();
}

void LogArchive::trim(raft::GroupId group, raft::Index index) {
  const LogPtr log = find(group);
  if (!log || index <= log->start) return;
  for (; !log->blocks.empty() && log->blocks.front().last <= index; log->blocks.pop_front()) {
    log->start = log->blocks.front().last;
    bytes_ -= log->blocks.front().bytes;
    --blocks_;
  }
  const std::uint64_t needed = log->blocks.empty() ? 0 : log->blocks.front().file;
  for (; !log->files.empty() && log->files.front() != needed; log->files.pop_front())
    runtime_.executor(Worker::kScrub)
        .post([files = runtime_.seams().files, path = path_of(log->files.front())] {
          (void)files->remove(path);  // On failure, the next startup removes the file.
        });
  if (log->blocks.empty()) logs_.erase(group);
  CAIRN_INVARIANT(!logs_.empty() || (bytes_ == 0 && blocks_ == 0),
                  "an empty archive counts no bytes");
}

void LogArchive::drop_if(const std::function<bool(raft::GroupId)>& is_unwanted) {
  for (auto next = logs_.begin(); next != logs_.end();)
    if (const raft::GroupId group = (next++)->first; is_unwanted(group)) trim(group, kWholeArchive);
}

void LogArchive::read(raft::GroupId group, raft::Index from, std::function<void(Entries)> done) {
  const LogPtr log = find(group);
  if (!log || from <= log->start || from > log->end)
    return runtime_.after(Micros{0}, [done = std::move(done)] { done({}); });
  const Block block = *std::ranges::lower_bound(log->blocks, from, {}, &Block::last);
  const std::string path = path_of(block.file);
  const auto entries = std::make_shared<Entries>();
  runtime_.run(
      Worker::kScrub,
      [files = runtime_.seams().files, path, block, from, entries] {
        if (const auto file = files->open(path, wal::OpenMode::kRead))
          *entries = read_archive_block(**file, block, from);
      },
      [this, group, log, path, entries, done = std::move(done)] {
        if (find(group) != log) return;  // The Raft core retries an unanswered read.
        if (entries->empty()) {
          runtime_.log(LogLine::Level::kWarning,
                       path + " is damaged or unreadable: a snapshot is sent in its place");
          trim(group, kWholeArchive);
        }
        done(std::move(*entries));
      });
}

raft::Index LogArchive::start(raft::GroupId group) const {
  const LogPtr log = find(group);
  return log ? log->start : storage_.wal().start(group);
}

raft::Index LogArchive::end(raft::GroupId group) const {
  const LogPtr log = find(group);
  return log ? log->end : 0;
}

std::optional<LogArchive::Block> LogArchive::block_upto(raft::GroupId group,
                                                        raft::Index index) const {
  const LogPtr log = find(group);
  if (!log) return std::nullopt;
  const auto after = std::ranges::upper_bound(log->blocks, index, {}, &Block::last);
  if (after == log->blocks.begin()) return std::nullopt;
  return *std::prev(after);
}

std::uint64_t LogArchive::bytes_between(raft::GroupId group, raft::Index after,
                                        raft::Index upto) const {
  const LogPtr log = find(group);
  if (!log || upto <= after) return 0;
  const auto bytes_upto = [&log](raft::Index index) {
    const auto next = std::ranges::upper_bound(log->blocks, index, {}, &Block::last);
    return next == log->blocks.end() ? log->bytes_ever : next->bytes_before;
  };
  return bytes_upto(upto) - bytes_upto(after);
}

}  // namespace cairn::kv
