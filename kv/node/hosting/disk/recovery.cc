#include "kv/node/hosting/disk/recovery.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "kv/engine/core/look.h"
#include "kv/engine/storage/leveldb/manifest.h"

namespace cairn::kv {
namespace {

/// About this many bytes at the end of a group's log are read back into memory.
constexpr std::size_t kTailBytes = 1u << 20;

/// Lists a folder. A missing folder counts as empty.
Result<std::vector<std::string>> names_in(wal::FileSystem& files, const std::string& folder) {
  auto names = files.list(folder);
  if (names) return std::move(*names);
  if (names.error() == boost::system::errc::no_such_file_or_directory)
    return std::vector<std::string>();
  return Error(Errc::kIo, folder + ": " + names.error().message());
}

/// Reads a bounded suffix of the log into memory. All unapplied entries are searched, because a
/// configuration among them is in force already.
Result<void> restore_entries(wal::Wal& wal, raft::GroupId group, const std::string& where,
                             raft::Restored& r, Revision& newest) {
  if (r.last_index == r.start_index) return {};
  const std::uint64_t entries = r.last_index - r.start_index;
  const std::uint64_t mean = wal.live_bytes(group) / entries + 1;
  const std::uint64_t tail = r.last_index - std::min(entries, kTailBytes / mean + 1) + 1;
  for (raft::Index next = std::min(tail, r.applied + 1); next <= r.last_index;) {
    auto part = wal.read_now(group, next, r.last_index, kTailBytes);
    if (!part) return data_error(part.error(), where + ": its log could not be read");
    if (part->empty()) return Error(Errc::kCorrupt, where + ": its log ends too early");
    for (wal::LogEntry& e : *part) {
      const auto kind = static_cast<raft::EntryKind>(e.kind);
      if (kind == raft::EntryKind::kConfig && e.index > r.applied) {
        auto config = raft::decode_configuration(e.data);
        if (!config || !raft::is_legal(*config))
          return Error(Errc::kCorrupt, where + ": its log holds a configuration that is none");
        r.config_entries.push_back({e.index, std::move(*config)});
      }
      if (const auto entry = split_entry(e.data); entry && kind == raft::EntryKind::kCommand)
        newest = std::max(newest, entry->stamp.revision);
      next = e.index + 1;
      if (e.index < tail) continue;
      r.tail.push_back(
          {e.index, e.term, kind, std::make_shared<const std::string>(std::move(e.data))});
    }
  }
  return {};
}

}  // namespace

Result<void> look_at_manifest(wal::FileSystem& files, const std::string& dir, const wal::Wal& wal) {
  const std::string engine = dir + "/engine";
  if (!has_unnamed_tables(files, engine)) return {};
  auto applied = look_at_groups(files, engine);
  if (!applied) return {};  // opening the engine will report it
  for (const wal::RecoveredGroup& log : wal.recovered()) {
    const bool used = !log.config.empty() && log.config != kRetiredConfig;
    if (used && (*applied)[log.group] < log.start_index)
      return Error(Errc::kCorrupt, manifest_in_use(files, engine) +
                                       ": it has lost its end: tables are there that it does not "
                                       "name, and the log begins behind those that it does");
  }
  return {};
}

bool log_has_all(const wal::Wal& wal, const Membership& membership) {
  std::set<raft::GroupId> lacking;
  for (raft::GroupId group = 0; group < membership.record().groups.size(); ++group)
    if (membership.wants(group)) lacking.insert(group);
  for (const wal::RecoveredGroup& log : wal.recovered()) {
    if (log.start_index != 0 || (log.last_index != 0 && log.config.empty())) return false;
    if (!log.config.empty()) lacking.erase(log.group);
  }
  return lacking.empty();
}

Result<raft::Restored> restore_group(wal::Wal& wal, const EngineGroup& state,
                                     const wal::RecoveredGroup* log, const PartitionMap& map,
                                     Revision& newest) {
  newest = std::max(newest, state.last_revision);
  raft::Restored r;
  r.config = state.config;
  r.config_index = state.config_index == 0 ? state.applied : state.config_index;
  r.applied = state.applied;
  const std::string where = map.group_name(state.group);
  if (log == nullptr) {
    if (state.applied > 0 && state.installed_index != state.applied)
      return Error(Errc::kCorrupt,
                   where + ": the engine holds applied entries, the log knows none");
    // Store the configuration only if nothing is applied. After a snapshot, wal.reset() below
    // stores it; without that reset, the log would describe a new group.
    if (state.applied == 0) wal.set_config(state.group, raft::encode_configuration(state.config));
  } else {
    r.hard_state = {log->hard_state.term, log->hard_state.vote, log->hard_state.commit};
    r.start_index = log->start_index;
    r.start_term = log->start_term;
    r.last_index = log->last_index;
    r.last_term = log->last_term;
  }
  // The log may hold an older leader's entries that reach past the snapshot which replaced them.
  const bool replaced = state.installed_index == state.applied && state.applied > r.start_index &&
                        state.applied <= r.last_index &&
                        wal.term_at(state.group, state.applied) != state.applied_term;
  if (state.applied > r.last_index || replaced) {
    // The node stopped right after switching to an installed snapshot: complete the log's reset.
    if (state.installed_index != state.applied)
      return Error(Errc::kCorrupt, where + ": the engine is ahead of the log, at " +
                                       std::to_string(state.applied) + " against " +
                                       std::to_string(r.last_index));
    r.start_index = r.last_index = state.applied;
    r.start_term = r.last_term = state.applied_term;
    // The leader's term may not have become durable before its snapshot did; if so, no vote was
    // cast in that term. Write the term before the reset, because a log must never be newer than
    // its term, and the core takes its initial state as durable and does not write it again.
    if (r.hard_state.term < r.last_term) {
      r.hard_state.term = r.last_term;
      r.hard_state.vote = raft::kNobody;
      wal.set_hard_state(state.group, {r.last_term, raft::kNobody, r.hard_state.commit});
    }
    r.hard_state.commit = state.applied;
    wal.reset(state.group, state.applied, state.applied_term,
              raft::encode_configuration(state.config));
    return r;
  }
  if (state.applied < r.start_index)
    return Error(Errc::kCorrupt, where + ": the log begins at " + std::to_string(r.start_index) +
                                     ", the engine ends at " + std::to_string(state.applied));
  r.hard_state.commit = std::max(r.hard_state.commit, state.applied);
  if (auto read = restore_entries(wal, state.group, where, r, newest); !read) return read.error();
  return r;
}

Error data_error(const boost::system::error_code& code, const std::string& detail) {
  const std::string text = detail.empty() ? code.message() : detail;
  if (wal::is_disk_full(code)) return Error(Errc::kDiskFull, text);
  if (code == wal::WalError::kCorrupt || code == EngineError::kCorrupt)
    return Error(Errc::kCorrupt, text);
  if (code == wal::WalError::kNewerFormat || code == EngineError::kNewerFormat)
    return Error(Errc::kNewerFormat, text);
  if (code == wal::WalError::kForeign || code == EngineError::kForeign)
    return Error(Errc::kForeign, text);
  return Error(Errc::kIo, text);
}

/// A lost log is an error, because with a new log the node would forget its votes and
/// acknowledgements. Older releases did not record the log in the identity file. For them, a
/// database that was never flushed proves that a log existed, because the log is created first.
Result<void> look_for_log(wal::FileSystem& files, const std::string& dir, bool noted) {
  const auto log = names_in(files, dir + "/wal"), engine = names_in(files, dir + "/engine");
  if (!log) return log.error();
  if (!engine) return engine.error();
  const auto has = [](const std::vector<std::string>& names, const auto& wanted) {
    return std::any_of(names.begin(), names.end(), wanted);
  };
  const bool unflushed =
      has(*engine, [](const std::string& name) { return name == "CURRENT"; }) &&
      !has(*engine, [](const std::string& name) { return name.ends_with(".ldb"); });
  if (!noted && !unflushed) return {};
  if (has(*log, [](const std::string& name) { return name.starts_with("wal-"); })) return {};
  return Error(Errc::kCorrupt, dir + "/wal: its segments are gone");
}

}  // namespace cairn::kv
