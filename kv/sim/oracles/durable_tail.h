// What a node's log would hold if the power went now, followed record by record as it becomes
// durable: cheap enough to compare every vote and every ack with it as it leaves. It reads by the
// page of the format (wal/FORMAT.md); what the log's own recovery would find, durable_log.h asks.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "raft/types.h"
#include "wal/format.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::sim {

/// Of one life of a node, whose log nobody damages.
class DurableTail {
 public:
  struct Group {
    wal::LogHardState state;
    raft::Index last = 0;

    /// 0: not known, its segment is gone.
    [[nodiscard]] raft::Term term_at(raft::Index index) const {
      return index >= first && index - first < terms.size() ? terms[index - first] : 0;
    }

    raft::Index first = 1;  // whose term comes first
    std::vector<raft::Term> terms;
  };

  explicit DurableTail(std::string directory) : directory_(std::move(directory)) {}

  /// Takes in what has become durable since the last call.
  void follow(const wal::MemoryFileSystem& disk);
  [[nodiscard]] const std::map<raft::GroupId, Group>& groups() const { return groups_; }

 private:
  void follow_names(const wal::MemoryFileSystem& disk);
  void begin(std::string path, const wal::SegmentHeader& header);
  void read_on(std::string_view segment);
  void take(const wal::RecordHeader& record, std::string_view payload);

  std::string directory_;
  std::uint64_t syncs_ = 0, name_syncs_ = 0;  // of the disk, when last looked at
  // The newest segment, and where its next record goes.
  std::string path_;
  std::uint64_t sequence_ = 0, seed_ = 0, offset_ = 0, check_ = 0, batch_ = 0;
  std::map<raft::GroupId, Group> groups_;
};

}  // namespace cairn::kv::sim
