// The files of the event log (kv/FORMAT.md). A file is a series of runs. A run is a list of block
// headers followed by the blocks, and is synced before the next run begins. So only the last run
// can be torn, and startup reads little more than the headers.
//
// Only one thread at a time may use EventFiles, except for read().
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "raft/types.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// A block holds all changes of one group above revision `after` and up to `upto`.
struct BlockHead {
  raft::GroupId group = 0;
  std::uint32_t size = 0;
  Revision after = 0;
  Revision upto = 0;
  Revision floor = 0;  // the group's changes up to here must not be used, in any block
  /// The lowest revision of a change applied out of order (ChangeView::late_at), or 0 if none was.
  Revision late_from = 0;
  /// Out-of-order changes in later blocks have revisions above this one (if 0, above `upto`).
  Revision undecided_from = 0;
};

struct BlockPlace {
  std::uint64_t file = 0;  // 0 if the block is in no file
  std::uint64_t offset = 0;
  std::uint64_t hash = 0;         // of the bytes as they are stored
  std::uint32_t stored_size = 0;  // less than the block's size if it is compressed
};

class EventFiles {
 public:
  struct Found {
    BlockHead head;
    BlockPlace place;
    std::uint64_t written_ms = 0;  // by the wall clock
  };
  struct Outgoing {
    BlockHead head;
    std::shared_ptr<const std::string> bytes;
  };

  EventFiles(wal::FileSystem& files, std::string directory, std::uint64_t cluster_id)
      : files_(files), directory_(std::move(directory)), cluster_id_(cluster_id) {}

  /// Returns the blocks that earlier processes wrote, oldest first. What is damaged, torn or of
  /// another cluster is left out.
  [[nodiscard]] std::vector<Found> load();
  struct Flaw {
    std::string path;
    std::uint64_t offset = 0;
    /// The file is cut short, as by a write that failed, or may be from before `kvctl recover`.
    bool may_be_harmless = false;
    bool is_at_end = false;  // It may lie in the last run of the newest file.
  };
  /// Reads all files, and returns the first flaw of each. It changes nothing.
  [[nodiscard]] std::vector<Flaw> check() const;
  /// Appends the blocks with their headers, syncs the file, and returns the blocks' locations.
  [[nodiscard]] wal::Result<std::vector<BlockPlace>> append(std::span<const Outgoing> blocks,
                                                            std::uint64_t wall_ms,
                                                            bool compress = false);
  /// Closes the newest file, so that the next append() begins a new file.
  void close_newest() { newest_.reset(); }
  void remove_oldest();

  /// The names of the small files that load_whole() and save_whole() take.
  static constexpr const char* kSummaries = "/summary";
  static constexpr const char* kFormerReplicas = "/former-replicas";
  /// Returns what save_whole() was given last, or nothing if that is missing or damaged.
  [[nodiscard]] std::string load_whole(const char* name) const;
  /// Replaces the file atomically, and syncs it.
  [[nodiscard]] wal::Result<void> save_whole(const char* name, std::string_view bytes);
  /// Measures these files, together with what a failed save_whole() has left.
  [[nodiscard]] std::uint64_t whole_bytes() const;

  /// Reads a block. Any thread may call this. Fails with errc::bad_message if the bytes do not
  /// match their hash.
  [[nodiscard]] wal::Result<std::string> read(const BlockPlace& place, std::uint32_t size) const;

  [[nodiscard]] bool empty() const { return list_.empty(); }
  [[nodiscard]] std::uint64_t oldest() const { return list_.front().number; }
  [[nodiscard]] std::uint64_t newest() const { return last_number_; }
  [[nodiscard]] std::uint64_t newest_bytes() const { return empty() ? 0 : list_.back().bytes; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  struct Listed {
    std::uint64_t number = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] std::string path_of(std::uint64_t number) const;
  [[nodiscard]] std::optional<Flaw> check_file(std::uint64_t number) const;
  void load_file(std::uint64_t number, bool is_newest, std::vector<Found>& found);
  [[nodiscard]] std::vector<Found> read_list(const wal::File& file, std::uint64_t number,
                                             std::uint64_t offset, std::uint64_t file_bytes,
                                             bool* has_our_hash = nullptr) const;
  [[nodiscard]] wal::Result<void> make_directory();
  [[nodiscard]] wal::Result<void> begin_file();
  [[nodiscard]] wal::Result<void> write_run(std::span<const std::string_view> pieces);

  wal::FileSystem& files_;
  const std::string directory_;
  const std::uint64_t cluster_id_;
  std::deque<Listed> list_;
  std::unique_ptr<wal::File> newest_;  // the file open for appending, or null
  std::uint64_t last_number_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace cairn::kv
