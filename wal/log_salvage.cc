#include "wal/log_salvage.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "wal/log_read.h"
#include "wal/record_codec.h"

namespace cairn::wal {
namespace {

/// Returns a file's bytes, with zeros for the sectors that cannot be read.
std::string readable_bytes(const File& file) {
  constexpr std::size_t kDiskSectorBytes = 512;
  const Result<std::uint64_t> size = file.size();
  std::string bytes(size && *size <= kSegmentFileBytesMax ? *size : 0, '\0');
  if (file.read_at(0, bytes)) return bytes;
  for (std::size_t at = 0; at < bytes.size(); at += kDiskSectorBytes)
    (void)file.read_at(at, {&bytes[at], std::min(kDiskSectorBytes, bytes.size() - at)});
  return bytes;
}

/// Moves `offset` to the next place where a record may begin, or returns false.
bool seek_record(std::string_view bytes, std::uint64_t& offset) {
  if (offset < bytes.size()) offset += find_record_magic(bytes.substr(offset));
  return offset + kRecordHeaderBytes <= bytes.size();
}

/// Recovers the checksum seed of a segment whose header is damaged. It uses the first record, since
/// later ones may remain from the file's earlier use.
std::uint64_t first_seed_in(std::string_view bytes) {
  for (std::uint64_t at = kSegmentHeaderBytes; seek_record(bytes, at); at += kAlignment)
    if (const auto seed = recover_seed(&bytes[at])) return *seed;
  return 0;
}

/// Replays all intact record headers. A *stretch* is a sequence of records with none lost between.
class LogSalvager {
 public:
  explicit LogSalvager(const LogSalvage& wanted) : wanted_(wanted) {}

  void scan(const SegmentFilePtr& segment) {
    const std::string bytes = readable_bytes(*segment->file);
    const Result<SegmentHeader> header = decode_segment_header(bytes);
    if (header && header->node_id != wanted_.node_id) return;
    if (!header || header->previous_check != last_content_ || header->replaces != 0) ++stretch_;
    if (header) birth_batch_ = header->birth_batch;
    segment->seed = header ? header->check : first_seed_in(bytes);
    segment->file_bytes = bytes.size();
    std::uint64_t previous = segment->seed, batch = birth_batch_;
    for (std::uint64_t at = kSegmentHeaderBytes; seek_record(bytes, at);) {
      RecordHeader record;
      // A record of an earlier batch is what a torn write or an earlier use of the file has left.
      if (!decode_record_header(segment->seed, &bytes[at], &record) || record.batch < batch) {
        at += kAlignment;
        continue;
      }
      if (std::exchange(previous, record.check) != record.previous) ++stretch_;
      if (record.kind != RecordKind::kCleanStop) last_content_ = record.check;
      batch = record.batch + (record.last_of_batch() ? 1 : 0);
      const auto payload = std::string_view(bytes).substr(at + kRecordHeaderBytes, record.length);
      const bool is_intact =
          payload.size() == record.length && payload_matches(segment->seed, record, payload);
      replay(record, {is_intact ? segment : nullptr, at, record.length, record.term, stretch_},
             payload);
      at += record_bytes(record.length);
    }
  }

  std::map<GroupId, LogSalvage::Missing> hand_out() const {
    std::map<GroupId, LogSalvage::Missing> missing;
    for (const auto& [id, group] : groups_)
      if (const std::uint64_t next = hand_out(id, group); next <= group.last)
        missing[id] = {next, group.last};
    return missing;
  }

 private:
  struct Place {
    SegmentFilePtr segment;  // null if the payload is damaged
    std::uint64_t offset = 0;
    std::uint32_t length = 0;
    std::uint64_t term = 0, stretch = 0;
  };
  struct Group {
    std::map<std::uint64_t, Place> entries;          // by index, from the applied one on
    std::map<std::uint64_t, std::uint64_t> commits;  // the last commit index of each stretch
    std::uint64_t last = 0;

    void end_at(std::uint64_t index) {
      entries.erase(entries.upper_bound(index), entries.end());
      last = index;
    }
  };

  LogSalvage::Position applied_in(GroupId id) const {
    const auto found = wanted_.applied.find(id);
    return found == wanted_.applied.end() ? LogSalvage::Position() : found->second;
  }

  /// Trims are ignored, because a database that is lost or old needs the trimmed entries too.
  void replay(const RecordHeader& record, const Place& place, std::string_view payload) {
    Group& group = groups_[record.group];
    CheckpointPayload checkpoint;
    switch (record.kind) {
      case RecordKind::kEntry:
        group.end_at(record.index - 1);
        [[fallthrough]];
      case RecordKind::kCopiedEntry:
        if (record.index < applied_in(record.group).index) break;
        // A damaged copy does not displace its original.
        if (Place& known = group.entries[record.index]; place.segment || known.term != place.term)
          known = place;
        break;
      case RecordKind::kHardState:
        group.commits[stretch_] = record.index;
        break;
      case RecordKind::kReset:
        group = Group();
        break;
      case RecordKind::kCheckpoint:
        if (place.segment && decode_checkpoint(payload, &checkpoint))
          group.end_at(checkpoint.last_index);
        break;
      default:
        break;
    }
    group.last = std::max(group.last, record.index);
  }

  /// Says whether a lost record may have replaced the entry before `index`. If the two have one
  /// term, or the earlier one was committed, Raft rules that out.
  bool may_follow_gap(const Group& group, std::uint64_t index) const {
    const Place &before = group.entries.at(index - 1), &place = group.entries.at(index);
    if (!wanted_.has_peers || before.stretch >= place.stretch || before.term == place.term)
      return false;
    const auto commit = group.commits.find(before.stretch);
    return commit == group.commits.end() || commit->second < index - 1;
  }

  /// Returns the first index that was not taken.
  std::uint64_t hand_out(GroupId id, const Group& group) const {
    const LogSalvage::Position applied = applied_in(id);
    const auto at_applied = group.entries.find(applied.index);
    for (std::uint64_t index = applied.index + 1, term = applied.term;; ++index) {
      const auto found = group.entries.find(index);
      if (found == group.entries.end()) return index;
      const Place& place = found->second;
      if (!place.segment || place.term < std::exchange(term, place.term)) return index;
      // An older leader's entries may reach past the snapshot that has replaced them.
      const bool is_replaced = at_applied != group.entries.end() &&
                               at_applied->second.term != applied.term &&
                               at_applied->second.stretch == place.stretch;
      if (index == applied.index + 1 ? is_replaced : may_follow_gap(group, index)) return index;
      auto read = read_entries({{place.segment, place.offset, place.length, id, index, term}});
      if (!read || !wanted_.take(id, std::move(read->front()))) return index;
    }
  }

  const LogSalvage& wanted_;
  std::map<GroupId, Group> groups_;
  std::uint64_t stretch_ = 0;
  std::uint64_t birth_batch_ = 0;   // of the last segment with an intact header
  std::uint64_t last_content_ = 0;  // the check of the record that the next segment should link to
};

}  // namespace

std::map<GroupId, LogSalvage::Missing> salvage_log(FileSystem& files, const std::string& directory,
                                                   const LogSalvage& wanted) {
  const auto names = files.list(directory);
  if (!names) return {};
  LogSalvager salvager(wanted);
  for (const std::string& name : *names) {
    if (!parse_segment_name(name)) continue;
    const auto segment = std::make_shared<SegmentFile>();
    segment->path = directory + '/' + name;
    auto file = files.open(segment->path, OpenMode::kRead);
    if (!file) continue;
    segment->file = std::move(*file);
    salvager.scan(segment);
  }
  return salvager.hand_out();
}

}  // namespace cairn::wal
