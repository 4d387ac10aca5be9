#include "kv/offline/verify.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/markers.h"
#include "kv/command/util/hex.h"
#include "kv/engine/core/look.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "kv/engine/storage/values/value_format.h"
#include "kv/node/service/node.h"
#include "kv/node/watch/event_files.h"
#include "kv/offline/recover/lost_identity.h"
#include "kv/offline/recover/overlay_file_system.h"
#include "kv/offline/state_check.h"
#include "kv/offline/wal_dump.h"
#include "wal/manual_executor.h"
#include "wal/read_retries.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kVerifiedBytes = 1u << 20;
constexpr const char* kReseed =
    "keep this directory, which may hold the last copy; only if the other nodes are sound and "
    "serve without it, start the node with an empty one; otherwise, if only logs are damaged, run "
    "kvctl recover --survivor with all directories; or else restore a backup, or save the keys "
    "that are intact with kvctl export '' --data-dir DIR or read_directory()";
constexpr const char* kNewIdentity =
    "if the other nodes serve without it, start the node, and it comes back from them; otherwise "
    "kvctl recover --survivor with all directories rebuilds the file, with a new cluster id";
constexpr const char* kDropEventFile =
    "it holds no keys, and the node starts with it, so keep the directory; only watches lose these "
    "events, unless another replica has them; delete this file to end the finding";
constexpr const char* kUpgrade = "start it with the version that wrote it, or a later one";

constexpr const char* kDropReturnedKeys =
    "if the other nodes are sound and serve without it, start the node with an empty directory; "
    "otherwise save the keys with kvctl export '' --data-dir DIR or read_directory(), import them "
    "into a new store, and delete there those that have come back";

/// Returns the key in quotes, with the bytes that are not plain ASCII encoded as in a URL.
std::string quoted_as_in_url(std::string_view key) {
  std::string text = "\"";
  for (const char c : key) {
    const bool is_plain = c >= ' ' && c <= '~' && c != '%' && c != '"';
    text += is_plain ? std::string(1, c) : '%' + encode_hex({&c, 1});
  }
  return text + '"';
}

/// A node that is opened and never started asks no clock for anything that matters.
class StillClock final : public net::Clock {
 public:
  [[nodiscard]] std::chrono::microseconds monotonic() const override { return {}; }
  [[nodiscard]] std::uint64_t wall_ms() const override { return 0; }
  void call_after(std::chrono::microseconds, wal::Task) override {}
};

class DirectoryCheck {
 public:
  DirectoryCheck(wal::FileSystem& files, const std::string& dir) : files_(files), dir_(dir) {}

  Result<DirectoryReport> run() {
    const auto there = files_.exists(dir_);
    if (!there) return Error(Errc::kIo, dir_ + ": " + there.error().message());
    if (!*there) return Error(Errc::kIo, dir_ + ": there is no such directory");
    const auto identity_there = files_.exists(dir_ + "/identity");
    if ((!identity_there || !*identity_there) && !owner_of_log(files_, dir_))
      return Error(
          Errc::kForeign,
          dir_ +
              " is not a data directory: it has no file \"identity\"; if it holds backups, unpack "
              "any compressed files, and move those of subfolders into it");
    const auto lock = files_.lock(dir_ + "/LOCK");
    if (!lock) {
      if (lock.error() == boost::system::errc::resource_unavailable_try_again)
        return Error(Errc::kLocked,
                     dir_ + " is open in another process or in this one: stop that node first");
      return Error(Errc::kIo, dir_ + "/LOCK: " + lock.error().message());
    }
    if (!check_identity()) return std::move(report_);
    if (report_.cluster == 0) {
      report_.notes.push_back("the node belongs to no cluster yet: there is no data");
      return std::move(report_);
    }
    check_engine_files();
    check_value_files();
    check_groups();
    check_event_files();
    return std::move(report_);
  }

 private:
  bool check_identity() {
    const auto identity = Identity::look(files_, dir_);
    if (!identity) {
      const bool newer = identity.error().code == Errc::kNewerFormat;
      const std::string& what = identity.error().detail;  // begins with the file's name
      report_.findings.push_back({dir_ + "/" + what.substr(0, what.find(':')), std::nullopt,
                                  identity.error().message(), newer ? kUpgrade : kNewIdentity});
      return false;
    }
    report_.node = identity->node();
    report_.cluster = identity->founding().cluster_id;
    return true;
  }

  void finding(const std::string& file, const Error& error) {
    const bool newer = error.code == Errc::kNewerFormat;
    report_.findings.push_back({file, std::nullopt, error.message(), newer ? kUpgrade : kReseed});
  }

  void check_engine_files() {
    const std::string engine = dir_ + "/engine";
    const auto names = files_.list(engine);
    if (!names) return;  // it was never opened, or its absence shows below
    const auto in_use = files_in_use(files_, engine);
    for (const std::string& name : *names) {
      if (!is_table(name) && !is_manifest(name)) continue;
      const std::string path = engine + '/' + name;
      // LevelDB writes its first manifest before the file that names it.
      const bool is_unfinished =
          name == "MANIFEST-000001" && std::ranges::count(*names, "CURRENT") == 0;
      if (is_unfinished || (in_use && !in_use->contains(name))) {
        note_leftover(path);
        continue;
      }
      const auto file = files_.open(path, wal::OpenMode::kRead);
      if (!file) {
        finding(path, Error(Errc::kIo, file.error().message()));
        continue;
      }
      if (const auto size = (*file)->size()) report_.bytes += *size;
      const auto fault = is_table(name) ? check_table(**file) : check_manifest(path, **file);
      if (is_table(name)) ++report_.tables;
      if (fault) report_.findings.push_back({path, fault->offset, fault->what, kReseed});
    }
  }

  /// The tables list the value files. If they cannot be read, that is a finding already.
  void check_value_files() {
    const std::string engine = dir_ + "/engine";
    const auto names = files_.list(engine);
    const auto in_use = names ? look_at_value_files(files_, engine) : std::nullopt;
    if (!in_use) return;
    for (const std::string& name : *names)
      if (const auto number = value_file_number(name); number && !in_use->contains(*number))
        note_leftover(engine + '/' + name);
    for (const auto& [number, bytes] : *in_use) {
      const std::string path = engine + '/' + value_file_name(number);
      ++report_.value_files;
      report_.bytes += bytes;
      const auto fault = look_at_value_file(files_, engine, number, bytes);
      if (fault && fault->unneeded)
        report_.notes.push_back(fault->describe(path) + ", but no key needs the damaged bytes");
      else if (fault)
        report_.findings.push_back({path, fault->offset, fault->what, kReseed});
    }
  }

  /// A crash may tear the last write, so a flaw there is damage only after a clean stop.
  void check_event_files() {
    for (const auto& flaw : EventFiles(files_, dir_ + "/events", report_.cluster).check())
      if (flaw.may_be_harmless || (flaw.is_at_end && !was_stopped_cleanly()))
        report_.notes.push_back(flaw.path + ": its events from offset " +
                                std::to_string(flaw.offset) +
                                " on are lost, as after a crash or a recovery");
      else
        report_.findings.push_back(
            {flaw.path, flaw.offset, "the event file is damaged", kDropEventFile});
  }

  bool was_stopped_cleanly() {
    bool is_clean = false;
    (void)dump_wal(files_, dir_,
                   [&](const WalLine& line) { is_clean = line.kind == "clean-stop"; });
    return is_clean;
  }

  void note_leftover(const std::string& path) {
    report_.notes.push_back(path + ": a crash left it, the database does not use it");
  }

  std::optional<FileFault> check_manifest(const std::string& path, const wal::File& file) {
    const Manifest manifest = read_manifest(file);
    if (manifest.torn)
      report_.notes.push_back(path + ": a crash cut its last edit off, which is then none");
    return manifest.fault;
  }

  /// The very code that a start runs, over a copy that lives in memory.
  void check_groups() {
    are_files_sound_ = report_.findings.empty();
    hashed_groups_ = look_at_hashed_groups(files_, dir_ + "/engine");
    OverlayFileSystem overlay(files_);
    // A suspended node would not open its data.
    if (remove_marker(overlay, dir_, Marker::kRolledBack))
      if (const auto why = read_marker(files_, dir_, Marker::kRolledBack); why && *why)
        report_.notes.push_back("the node is suspended: " + why->value_or(""));
    wal::ReadRetries disk(overlay, dir_);
    StillClock clock;
    wal::ManualExecutor home, log, apply, read;
    NodeSeams seams;
    seams.files = &disk;
    seams.clock = &clock;
    seams.loop = &home;
    seams.log = &log;
    seams.apply = &apply;
    seams.read = &read;
    std::uint64_t chance = 1;
    seams.random = [&chance] { return ++chance; };
    Options options;
    options.data_dir = dir_;
    options.node_id = report_.node;
    {
      const auto node = Node::open(seams, options);
      if (!node) {
        finding(dir_, node.error());
      } else if (Engine* engine = (*node)->engine()) {
        // A first start that was cut off has no database yet, and so no hashes.
        const auto is_new = [](const Node::GroupStatus& group) { return group.last == 0; };
        if (!hashed_groups_ && std::ranges::all_of((*node)->groups(), is_new)) {
          hashed_groups_.emplace();
          report_.notes.push_back(
              "there is no database and the log is empty: the node starts empty");
        }
        for (const EngineGroup& group : engine->groups()) check_group(*engine, group);
        for (const Node::GroupStatus& status : (*node)->groups()) {
          for (VerifiedGroup& group : report_.groups) {
            if (group.group == status.group) group.last = status.last;
          }
        }
      }
    }
    for (wal::ManualExecutor* e : {&home, &log, &apply, &read}) e->drop_all();
  }

  void group_finding(const VerifiedGroup& group, const std::string& what, const char* advice) {
    report_.findings.push_back({dir_ + "/engine", std::nullopt,
                                "group " + std::to_string(group.group) + ": " + what, advice});
  }

  void check_group(Engine& engine, const EngineGroup& group) {
    VerifiedGroup& out = report_.groups.emplace_back();
    out.group = group.group;
    out.applied = group.applied;
    const std::optional<std::string> fault = read_records(engine, out);
    const bool has_hash = hashed_groups_ && hashed_groups_->contains(group.group);
    const auto state = engine.state_view(group.group);
    const auto check =
        state ? check_state(**state, {has_hash, fault && are_files_sound_}) : state.error();
    if (fault && (!check || check->returned_count == 0)) group_finding(out, *fault, kReseed);
    if (check && hashed_groups_) return report_state(out, has_hash, *check);
    out.state_hash = VerifiedGroup::Hash::kUnreadable;
    if (report_.findings.empty()) group_finding(out, "its state hash cannot be read", kReseed);
  }

  void report_state(VerifiedGroup& out, bool has_hash, const StateCheck& check) {
    using enum VerifiedGroup::Hash;
    out.state_hash = !has_hash ? kNotRecorded : check.hash_differs ? kDiffers : kMatches;
    for (const std::string& key : check.returned_keys)
      group_finding(out, "the deleted key " + quoted_as_in_url(key) + " has come back",
                    kDropReturnedKeys);
    if (const std::uint64_t more = check.returned_count - check.returned_keys.size(); more > 0)
      group_finding(out, std::to_string(more) + " more deleted keys have come back",
                    kDropReturnedKeys);
    if (!check.is_explained)
      group_finding(out, "its records do not add up to the recorded state hash", kReseed);
  }

  /// Returns what is wrong with the records, if anything is.
  static std::optional<std::string> read_records(Engine& engine, VerifiedGroup& out) {
    auto source = engine.snapshot(out.group);
    if (!source) return "its state cannot be read: " + source.error().message();
    ChunkReader reader;
    for (;;) {
      const auto chunk = (*source)->next(kVerifiedBytes);
      if (!chunk) return "its state cannot be read: " + chunk.error().message();
      if (!chunk->has_value()) break;
      if (!reader.read(**chunk)) return "its state cannot be read as a stream";
      while (*reader.next()) {
        ++out.entries;
        if (!acceptable_record(reader.head()->level, reader.key(), reader.value()))
          return "a record is not what its space allows, or its hash does not hold";
      }
    }
    if (reader.tail()) out.digest = to_hex(reader.tail()->digest);
    return std::nullopt;
  }

  wal::FileSystem& files_;
  const std::string dir_;
  DirectoryReport report_;
  bool are_files_sound_ = false;
  std::optional<std::set<raft::GroupId>> hashed_groups_;  // none: the tables cannot be read
};

}  // namespace

Result<DirectoryReport> verify_directory(wal::FileSystem& files, const std::string& dir) {
  return DirectoryCheck(files, dir).run();
}

}  // namespace cairn::kv
