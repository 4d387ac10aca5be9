#include "kv/sim/oracles/durable_tail.h"

#include <utility>

#include "wal/record_codec.h"
#include "wal/segment.h"

namespace cairn::kv::sim {

namespace {

using Call = wal::MemoryFileSystem::Call;

void set_term(DurableTail::Group& group, raft::Index index, raft::Term term) {
  if (index < group.first) return;
  if (index - group.first >= group.terms.size()) group.terms.resize(index - group.first + 1);
  group.terms[index - group.first] = term;
}

/// Nothing is known past `last`.
void cut_after(DurableTail::Group& group, raft::Index last) {
  group.last = last;
  const raft::Index known = last + 1 > group.first ? last + 1 - group.first : 0;
  if (group.terms.size() > known) group.terms.resize(known);
}

void begin_after(DurableTail::Group& group, raft::Index index, raft::Term term) {
  group.first = group.last = index;
  group.terms.assign(1, term);
}

}  // namespace

void DurableTail::follow(const wal::MemoryFileSystem& disk) {
  const std::uint64_t name_syncs = disk.calls(Call::kSyncDirectory);
  const std::uint64_t syncs = disk.calls(Call::kSync);
  if (syncs == syncs_ && name_syncs == name_syncs_) return;
  syncs_ = syncs;
  if (!path_.empty()) read_on(disk.durable_file(path_));
  if (name_syncs == name_syncs_) return;
  name_syncs_ = name_syncs;
  follow_names(disk);
}

/// Segments are a chain, by their headers; one that was born since is followed from its begin.
void DurableTail::follow_names(const wal::MemoryFileSystem& disk) {
  struct Segment {
    wal::SegmentHeader header;
    std::string_view bytes;
  };
  std::map<std::uint64_t, Segment> segments;
  for (const auto& [name, bytes] : disk.durable_files(directory_)) {
    const auto sequence = wal::parse_segment_name(name);
    if (!sequence || *sequence <= sequence_) continue;
    const auto header = wal::decode_segment_header(bytes);
    if (header && header->sequence == *sequence) segments[*sequence] = {*header, bytes};
  }
  if (segments.empty()) return;
  std::vector<const Segment*> chain;
  for (auto at = segments.rbegin()->first; segments.contains(at);
       at = chain.back()->header.previous_sequence)
    chain.push_back(&segments.at(at));
  for (; !chain.empty(); chain.pop_back()) {
    const wal::SegmentHeader& header = chain.back()->header;
    begin(directory_ + '/' + wal::segment_name(header.sequence), header);
    read_on(chain.back()->bytes);
  }
}

void DurableTail::begin(std::string path, const wal::SegmentHeader& header) {
  // What stood in a segment that went unseen may have cut entries off.
  if (header.previous_sequence != sequence_ || header.previous_check != check_) {
    for (auto& [id, group] : groups_) group.terms.clear();
  }
  path_ = std::move(path);
  sequence_ = header.sequence;
  seed_ = check_ = header.check;
  offset_ = wal::kSegmentHeaderBytes;
  batch_ = header.birth_batch;
}

void DurableTail::read_on(std::string_view segment) {
  while (offset_ + wal::kRecordHeaderBytes <= segment.size()) {
    wal::RecordHeader record;
    const std::string_view rest = segment.substr(offset_);
    if (!wal::decode_record_header(seed_, rest.data(), &record)) return;
    if (record.previous != check_ || record.batch != batch_) return;
    // The next batch takes a clean stop's place.
    if (record.kind == wal::RecordKind::kCleanStop) return;
    const std::string_view payload = rest.substr(wal::kRecordHeaderBytes, record.length);
    if (!wal::payload_matches(seed_, record, payload)) return;
    take(record, payload);
    offset_ += wal::record_bytes(record.length);
    check_ = record.check;
    if (record.last_of_batch()) ++batch_;
  }
}

void DurableTail::take(const wal::RecordHeader& record, std::string_view payload) {
  Group& group = groups_[record.group];
  switch (record.kind) {
    case wal::RecordKind::kEntry:
      cut_after(group, record.index - 1);
      group.last = record.index;
      set_term(group, record.index, record.term);
      break;
    case wal::RecordKind::kCopiedEntry:
      set_term(group, record.index, record.term);
      break;
    case wal::RecordKind::kHardState:
      group.state.term = record.term;
      group.state.commit = record.index;
      (void)wal::decode_vote(payload, &group.state.vote);
      break;
    case wal::RecordKind::kReset:
      begin_after(group, record.index, record.term);
      break;
    case wal::RecordKind::kCheckpoint: {
      wal::CheckpointPayload all;
      if (!wal::decode_checkpoint(payload, &all)) break;
      group.state = all.hard_state;
      // A segment that recovery has rewritten holds no reset, only the start that it has left.
      const raft::Term known = group.term_at(record.index);
      const bool was_reset = known != 0 && known != record.term;
      if (group.terms.empty() || record.index < group.first || was_reset)
        begin_after(group, record.index, record.term);
      cut_after(group, all.last_index);
      break;
    }
    case wal::RecordKind::kConfig:
    case wal::RecordKind::kTrim:
    case wal::RecordKind::kBirthEnd:
    case wal::RecordKind::kCleanStop:
      break;
  }
}

}  // namespace cairn::kv::sim
