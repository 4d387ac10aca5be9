#include "kv/cluster/identity/quarantine.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/sealed_file.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/plain_text.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kWhyBytesMax = 4'096;
/// Both hold the same; the mark goes when all is moved, the memory stays.
constexpr std::size_t kLifeBytesMax = kClusterRecordBytesMax + (256u << 10);
constexpr SealedFileKind kMark{
    .name = "set-aside", .number = 4, .version = 3, .payload_bytes_max = kLifeBytesMax};
constexpr SealedFileKind kFormer{
    .name = "former", .number = 5, .version = 2, .payload_bytes_max = kLifeBytesMax};
constexpr std::string_view kFolder = "quarantine";
constexpr std::string_view kNote = "note";
constexpr std::string_view kDoubt = "engine/doubted";  // goes where the database goes
// The identity last: without it, nothing of the rest is taken for this node's.
constexpr const char* kContent[] = {
    "cluster", "peers", "wal", "engine", "events", "rolled-back", "recovered-batches", "identity"};

std::string folder_of(const std::string& dir, std::uint64_t number) {
  return dir + "/" + std::string(kFolder) + "/" + std::to_string(number);
}

Error failed(const std::string& path, const boost::system::error_code& why) {
  return Error(wal::is_disk_full(why) ? Errc::kDiskFull : Errc::kIo, path + ": " + why.message());
}

std::vector<std::uint64_t> numbers(wal::FileSystem& files, const std::string& dir) {
  std::vector<std::uint64_t> found;
  const auto names = files.list(dir + "/" + std::string(kFolder));
  if (!names) return found;  // there is none yet
  for (const std::string& name : *names) {
    std::uint64_t number = 0;
    const auto end = std::from_chars(name.data(), name.data() + name.size(), number);
    if (end.ec == std::errc() && end.ptr == name.data() + name.size()) found.push_back(number);
  }
  std::sort(found.begin(), found.end());
  return found;
}

std::uint64_t next_number(wal::FileSystem& files, const std::string& dir) {
  const auto found = numbers(files, dir);
  return found.empty() ? 1 : found.back() + 1;
}

std::string encode(const FormerLife& life) {
  const bool founding = life.founding.cluster_id != 0, record = life.record.epoch != 0;
  return to_plain_form(life.folder, life.wall_ms, life.why.substr(0, kWhyBytesMax),
                       founding ? encode_founding_record(life.founding) : std::string(),
                       record ? encode_cluster_record(life.record) : std::string());
}

std::optional<FormerLife> decode(std::string_view payload) {
  FormerLife life;
  std::string founding, record;
  if (!read_plain_form(payload, life.folder, life.wall_ms, life.why, founding, record) ||
      life.why.size() > kWhyBytesMax)
    return std::nullopt;
  if (!founding.empty()) {
    auto known = decode_founding_record(founding);
    if (!known) return std::nullopt;
    life.founding = std::move(*known);
  }
  if (!record.empty()) {
    auto known = decode_cluster_record(record);
    if (!known) return std::nullopt;
    life.record = std::move(*known);
  }
  const bool both = !founding.empty() && !record.empty();
  if (both && life.founding.cluster_id != life.record.cluster_id) return std::nullopt;
  return life;
}

Result<std::optional<FormerLife>> read(wal::FileSystem& files, const std::string& dir,
                                       const SealedFileKind& kind) {
  const auto bytes = read_sealed(files, dir, kind);
  if (!bytes) return bytes.error();
  if (!bytes->has_value()) return std::optional<FormerLife>();
  auto life = decode(**bytes);
  if (!life) return Error(Errc::kCorrupt, std::string(kind.name) + ": bad content");
  return std::optional<FormerLife>(std::move(*life));
}

std::string time_text(std::uint64_t wall_ms) {
  std::string text;
  append_utc_time(text, wall_ms);
  return text.substr(0, text.find('.')) + 'Z';
}

/// For people, and never read again by us: on a full disk there is none. To move needs no space,
/// and what is pruned afterwards gives some back.
Result<void> write_note(wal::FileSystem& files, const std::string& folder, const std::string& why,
                        std::uint64_t wall_ms) {
  const std::string path = folder + "/" + std::string(kNote);
  const std::string when = wall_ms == 0 ? std::string() : "\nwhen: " + time_text(wall_ms);
  const std::string text = "why:  " + why + when +
                           "\nThese data are not used any more. Once the node is ready again, "
                           "they may be removed.\n";
  const auto write = [&]() -> wal::Result<void> {
    const auto file = files.open(path, wal::OpenMode::kCreateTruncate);
    if (!file) return file.error();
    if (const auto done = (*file)->write_at(0, text); !done) return done.error();
    return (*file)->sync();
  };
  const auto done = write();
  if (!done && !wal::is_disk_full(done.error())) return failed(path, done.error());
  return {};
}

Result<void> make_folder(wal::FileSystem& files, const std::string& dir,
                         const std::string& folder) {
  if (const auto made = files.create_directories(folder); !made)
    return failed(folder, made.error());
  for (const std::string& path : {dir + "/" + std::string(kFolder), dir})
    if (const auto synced = files.sync_directory(path); !synced)
      return failed(path, synced.error());
  return {};
}

/// After a crash in the middle of a move both names may be there; they may even be one file's, and
/// then a rename of one to the other does nothing.
Result<std::string> free_name(wal::FileSystem& files, const std::string& path) {
  std::string name = path;
  for (int n = 2;; ++n) {
    const auto there = files.exists(name);
    if (!there) return failed(name, there.error());
    if (!*there) return name;
    name = path + "." + std::to_string(n);
  }
}

Result<void> move_into(wal::FileSystem& files, const std::string& dir, const std::string& folder,
                       std::span<const char* const> content) {
  for (const char* name : content) {
    const std::string from = dir + "/" + name;
    const auto there = files.exists(from);
    if (!there) return failed(from, there.error());
    if (!*there) continue;
    const auto to = free_name(files, folder + "/" + name);
    if (!to) return to.error();
    if (const auto moved = files.rename(from, *to, wal::RenameMode::kNoReplace); !moved)
      return failed(from, moved.error());
  }
  for (const std::string& path : {folder, dir})
    if (const auto synced = files.sync_directory(path); !synced)
      return failed(path, synced.error());
  return {};
}

/// What fails is tried again with the next folder: nothing depends on it.
void remove_tree(wal::FileSystem& files, const std::string& path, int depth) {
  const auto names = files.list(path);
  if (!names || depth == 0) {
    (void)files.remove(path);
    return;
  }
  for (const std::string& name : *names) remove_tree(files, path + "/" + name, depth - 1);
  (void)files.remove_directory(path);
}

void prune(wal::FileSystem& files, const std::string& dir) {
  constexpr int kDepth = 3;  // folder, engine or log, file
  const auto found = numbers(files, dir);
  for (std::size_t i = 0; i + kQuarantinesKept < found.size(); ++i)
    remove_tree(files, folder_of(dir, found[i]), kDepth);
}

Result<std::string> set_aside_now(wal::FileSystem& files, const std::string& dir,
                                  std::span<const char* const> content, const std::string& why,
                                  std::uint64_t wall_ms) {
  const std::string folder = folder_of(dir, next_number(files, dir));
  if (auto made = make_folder(files, dir, folder); !made) return made.error();
  if (auto noted = write_note(files, folder, why, wall_ms); !noted) return noted.error();
  if (auto moved = move_into(files, dir, folder, content); !moved) return moved.error();
  prune(files, dir);
  return folder;
}

}  // namespace

Result<void> mark_for_setting_aside(wal::FileSystem& files, const std::string& dir,
                                    FormerLife life) {
  life.folder = next_number(files, dir);
  if (auto done = write_sealed(files, dir, kFormer, encode(life)); !done) return done;
  return write_sealed(files, dir, kMark, encode(life));
}

Result<bool> is_marked_for_setting_aside(wal::FileSystem& files, const std::string& dir) {
  const std::string path = dir + "/" + std::string(kMark.name);
  const auto there = files.exists(path);
  if (!there) return failed(path, there.error());
  return *there;
}

Result<std::string> set_aside_if_marked(wal::FileSystem& files, const std::string& dir) {
  auto life = read(files, dir, kMark);
  if (!life && life.error().code == Errc::kCorrupt) life = read_former_life(files, dir);
  if (!life) return life.error();
  if (!life->has_value()) return std::string();
  if ((*life)->folder == 0) (*life)->folder = next_number(files, dir);
  const std::string folder = folder_of(dir, (*life)->folder);
  if (auto made = make_folder(files, dir, folder); !made) return made.error();
  if (auto noted = write_note(files, folder, (*life)->why, (*life)->wall_ms); !noted)
    return noted.error();
  if (auto moved = move_into(files, dir, folder, kContent); !moved) return moved.error();
  const std::string path = dir + "/" + std::string(kMark.name);
  if (const auto removed = files.remove(path); !removed) return failed(path, removed.error());
  if (const auto synced = files.sync_directory(dir); !synced) return failed(dir, synced.error());
  prune(files, dir);
  return folder;
}

Result<std::optional<FormerLife>> read_former_life(wal::FileSystem& files, const std::string& dir) {
  auto life = read(files, dir, kFormer);
  if (life || life.error().code != Errc::kCorrupt) return life;
  FormerLife unknown;
  unknown.why = life.error().detail;
  return std::optional<FormerLife>(std::move(unknown));
}

bool was_set_aside_by_mistake(wal::FileSystem& files, const std::string& dir,
                              const FormerLife& life) {
  if (life.record.epoch != 0 || life.founding.cluster_id == 0) return false;
  const auto identity = Identity::look(files, folder_of(dir, life.folder));
  return identity && identity->cluster().epoch != 0;
}

Result<std::string> set_engine_aside(wal::FileSystem& files, const std::string& dir,
                                     const std::string& why, std::uint64_t wall_ms) {
  static constexpr const char* kEngine[] = {"engine"};
  return set_aside_now(files, dir, kEngine, why, wall_ms);
}

Result<std::string> set_identity_aside(wal::FileSystem& files, const std::string& dir,
                                       const std::string& why, std::uint64_t wall_ms) {
  static constexpr const char* kFiles[] = {"cluster", "peers", "identity"};
  return set_aside_now(files, dir, kFiles, why, wall_ms);
}

Result<void> doubt_engine(wal::FileSystem& files, const std::string& dir) {
  const std::string path = dir + "/" + std::string(kDoubt);
  if (const auto file = files.open(path, wal::OpenMode::kCreate); !file)
    return failed(path, file.error());
  if (const auto synced = files.sync_directory(dir + "/engine"); !synced)
    return failed(path, synced.error());
  return {};
}

bool is_engine_doubted(wal::FileSystem& files, const std::string& dir) {
  const auto there = files.exists(dir + "/" + std::string(kDoubt));
  return there && *there;
}

Result<void> trust_engine(wal::FileSystem& files, const std::string& dir) {
  const std::string path = dir + "/" + std::string(kDoubt);
  if (const auto removed = files.remove(path); !removed) return failed(path, removed.error());
  return {};
}

std::size_t quarantines(wal::FileSystem& files, const std::string& dir) {
  return numbers(files, dir).size();
}

}  // namespace cairn::kv
