#include "wal/log_read.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "wal/read_retries.h"
#include "wal/record_codec.h"

namespace cairn::wal {
namespace {

constexpr std::uint64_t kRunBytesMax = 64ull << 10;
constexpr std::uint64_t kGapBytesMax = 8ull << 10;

bool is_what_was_asked(const ReadItem& item, const RecordHeader& header) {
  const bool entry = header.kind == RecordKind::kEntry || header.kind == RecordKind::kCopiedEntry;
  return entry && header.group == item.group && header.index == item.index &&
         header.term == item.term && header.length == item.length;
}

std::uint64_t end_of(const ReadItem& item) {
  return item.offset + kRecordHeaderBytes + item.length;
}

/// Entries were written in order, so one read brings many of them. What other groups wrote between
/// two is read as well, unless that takes longer than a further read.
std::size_t run_length(std::span<const ReadItem> items) {
  std::size_t n = 1;
  while (n < items.size() && items[n].segment == items[0].segment &&
         items[n].offset >= end_of(items[n - 1]) &&
         items[n].offset - end_of(items[n - 1]) <= kGapBytesMax &&
         end_of(items[n]) - items[0].offset <= kRunBytesMax) {
    ++n;
  }
  return n;
}

Result<LogEntry> check_entry(const ReadItem& item, std::span<const char> record) {
  if (record.size() < kRecordHeaderBytes + item.length) return WalError::kCorrupt;
  RecordHeader header;
  if (!decode_record_header(item.segment->seed, record.data(), &header) ||
      !is_what_was_asked(item, header)) {
    return WalError::kCorrupt;
  }
  const auto payload = record.subspan(kRecordHeaderBytes, item.length);
  if (!payload_matches(item.segment->seed, header, payload)) return WalError::kCorrupt;
  return LogEntry{header.index, header.term, header.entry_kind,
                  std::string(payload.data(), payload.size())};
}

/// Adds the entries of a run. On an error those before the bad one are there.
Result<void> read_run(std::span<const ReadItem> run, std::vector<char>* buffer,
                      std::vector<LogEntry>* entries) {
  const std::uint64_t begin = run.front().offset;
  buffer->resize(end_of(run.back()) - begin);
  const auto got = run.front().segment->file->read_at(begin, *buffer);
  if (!got) return got.error();
  const std::span<const char> bytes(buffer->data(), *got);
  for (const ReadItem& item : run) {
    const auto at = std::min<std::size_t>(item.offset - begin, bytes.size());
    auto entry = check_entry(item, bytes.subspan(at));
    if (!entry) return entry.error();
    entries->push_back(std::move(*entry));
  }
  return {};
}

}  // namespace

Result<std::vector<LogEntry>> read_entries(const std::vector<ReadItem>& items, std::string* where) {
  std::vector<LogEntry> entries;
  entries.reserve(items.size());
  std::vector<char> buffer;
  while (entries.size() < items.size()) {
    const auto left = std::span(items).subspan(entries.size());
    const auto read = read_run(left.first(run_length(left)), &buffer, &entries);
    if (read) continue;
    const ReadItem& bad = items[entries.size()];
    const bool is_unreadable = is_bad_place(read.error());
    if (!is_unreadable && read.error() != WalError::kCorrupt) return read.error();
    if (where != nullptr)
      *where = bad.segment->path + " at " + std::to_string(bad.offset) + ": " +
               (is_unreadable ? kBadPlaceText : "not the entry that was written there");
    return WalError::kCorrupt;
  }
  return entries;
}

}  // namespace cairn::wal
