#include "kv/engine/storage/leveldb/manifest.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/file_names.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kBlockBytes = 32u << 10;  // no record crosses their borders
constexpr std::size_t kHeaderBytes = 7;         // check, length, type
constexpr std::size_t kTypeAt = 6;
constexpr std::size_t kCurrentBytesMax = 64;
constexpr std::string_view kManifestPrefix = "MANIFEST-";

/// Of the records that an edit is cut into.
enum Type : char { kNone = 0, kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

enum Tag : std::uint64_t {
  kComparator = 1,
  kLogNumber = 2,
  kNextFile = 3,
  kLastSequence = 4,
  kCompactPointer = 5,
  kDeletedFile = 6,
  kNewFile = 7,
  kPreviousLog = 9,
};

/// `rest` begins with a whole record; of `type`, whatever type it says.
bool holds_record(std::string_view rest, char type) {
  if (rest.size() < kHeaderBytes) return false;
  ByteReader in(rest);
  const auto check = in.le<std::uint32_t>();
  const auto length = in.le<std::uint16_t>();
  if (length > rest.size() - kHeaderBytes) return false;
  std::string content(rest.substr(kTypeAt, std::size_t{1} + length));
  content.front() = type;
  return check == masked_crc(content);
}

bool begins_edit(std::string_view rest) {
  if (rest.size() <= kHeaderBytes) return false;
  const char type = rest[kTypeAt];
  const auto tag = static_cast<unsigned char>(rest[kHeaderBytes]);
  return (type == kFull || type == kFirst) && tag >= kComparator && tag <= kPreviousLog &&
         holds_record(rest, type);
}

/// What the edits that were read add up to.
struct EditedState {
  std::map<std::uint64_t, AddedTable> tables;
  std::set<std::uint64_t> removed;  // tables that these edits have not added
  std::uint64_t log_number = 0, last_sequence = 0;
  /// The newest bytes of each other field, by tag and level.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> fields;
};

bool take_sized(std::string_view& edit, std::string_view* bytes) {
  std::uint64_t size = 0;
  if (!take_varint(edit, &size) || size > edit.size()) return false;
  *bytes = edit.substr(0, size);
  edit.remove_prefix(size);
  return true;
}

ListedTable listed_table(std::uint64_t number, std::uint64_t bytes, std::string_view first,
                         std::string_view last) {
  const auto untagged = [](std::string_view key) {
    return std::string(key.substr(0, key.size() - std::min(key.size(), kKeyTagBytes)));
  };
  ListedTable table{number, bytes, untagged(first), untagged(last)};
  table.first_sequence = ByteReader(first.substr(table.first.size())).le<std::uint64_t>() >> 8;
  return table;
}

bool take_edit(std::string_view edit, EditedState* state) {
  while (!edit.empty()) {
    std::uint64_t tag = 0, number = 0, level = 0, size = 0;
    std::string_view first, last;
    const auto field = [from = edit, &edit] {
      return std::string(from.substr(0, from.size() - edit.size()));
    };
    if (!take_varint(edit, &tag)) return false;
    switch (tag) {
      case kComparator:
        if (!take_sized(edit, &first)) return false;
        break;
      case kLogNumber:
      case kNextFile:
      case kLastSequence:
      case kPreviousLog:
        if (!take_varint(edit, &number)) return false;
        if (tag == kLogNumber) state->log_number = number;
        if (tag == kLastSequence) state->last_sequence = number;
        break;
      case kCompactPointer:
        if (!take_varint(edit, &level) || !take_sized(edit, &first)) return false;
        break;
      case kDeletedFile:
        if (!take_varint(edit, &level) || !take_varint(edit, &number)) return false;
        if (state->tables.erase(number) == 0) state->removed.insert(number);
        break;
      case kNewFile:
        if (!take_varint(edit, &level) || !take_varint(edit, &number) ||
            !take_varint(edit, &size) || !take_sized(edit, &first) || !take_sized(edit, &last))
          return false;
        state->tables[number] = {listed_table(number, size, first, last), level, field()};
        break;
      default:
        return false;
    }
    if (tag != kNewFile && tag != kDeletedFile) state->fields[{tag, level}] = field();
  }
  return true;
}

/// The tables of level 0 overlap anyway, and LevelDB merges those together.
std::set<std::string> split_keys_in(const EditedState& state) {
  std::multiset<std::pair<std::uint64_t, std::string_view>> firsts;
  for (const auto& [number, added] : state.tables) firsts.emplace(added.level, added.table.first);
  std::set<std::string> split;
  for (const auto& [number, added] : state.tables) {
    const ListedTable& table = added.table;
    const std::size_t itself = table.first == table.last ? 1 : 0;
    if (added.level > 0 && firsts.count({added.level, table.last}) > itself)
      split.insert(table.last);
  }
  return split;
}

/// Returns how many bytes at `offset` stay unused, because the block has no room for a record.
std::size_t padding_at(std::uint64_t offset) {
  const std::size_t left = kBlockBytes - offset % kBlockBytes;
  return left < kHeaderBytes ? left : 0;
}

class ManifestReader {
 public:
  explicit ManifestReader(const wal::File& file) : file_(file) {}

  Manifest run() {
    const auto size = file_.size();
    if (!size) {
      out_.fault = FileFault{0, "cannot be read: " + size.error().message(), true};
      return std::move(out_);
    }
    size_ = *size;
    bool more = true;
    for (std::uint64_t at = 0; more && at < size_; at += kBlockBytes) more = read_block(at);
    if (more && in_edit_) wrong(size_, "an edit lacks its end");
    if (out_.end == 0 && !out_.fault) wrong(0, "no edit is there");
    for (const auto& [number, table] : state_.tables) out_.tables.insert(number);
    out_.split_keys = split_keys_in(state_);
    out_.log_number = state_.log_number;
    out_.last_sequence = state_.last_sequence;
    return std::move(out_);
  }

  [[nodiscard]] const EditedState& state() const { return state_; }

 private:
  bool wrong(std::uint64_t offset, std::string what) {
    out_.fault = FileFault{offset, std::move(what)};
    return false;
  }

  bool load(std::uint64_t at) {
    block_.resize(kBlockBytes);
    const auto got = file_.read_at(at, {block_.data(), block_.size()});
    if (!got) {
      out_.fault = read_fault(at, got.error());
      return false;
    }
    block_.resize(*got);
    return true;
  }

  /// False: there is no more to read.
  bool read_block(std::uint64_t at) {
    if (!load(at)) return false;
    std::string_view rest = block_;
    while (rest.size() >= kHeaderBytes) {
      const std::uint64_t offset = at + block_.size() - rest.size();
      const char type = rest[kTypeAt];
      if (type == kUnfinishedEdit || type == kNone) return unfinished(offset, rest);
      if (!holds_record(rest, type)) return wrong(offset, "a record's checksum does not hold");
      const std::size_t length = ByteReader(rest.substr(4)).le<std::uint16_t>();
      if (!take_record(type, rest.substr(kHeaderBytes, length)))
        return wrong(offset, "a record is not what must stand there");
      rest.remove_prefix(kHeaderBytes + length);
      if (!in_edit_) out_.end = at + block_.size() - rest.size();
    }
    // Too little for a record is left free, at the end of a block alone.
    if (!rest.empty() && block_.size() < kBlockBytes) out_.torn = true;
    return true;
  }

  bool take_record(char type, std::string_view content) {
    const bool begins = type == kFull || type == kFirst;
    if (begins == in_edit_ || type < kFull || type > kLast) return false;
    if (begins) edit_.clear();
    edit_ += content;
    in_edit_ = type == kFirst || type == kMiddle;
    return in_edit_ || take_edit(edit_, &state_);
  }

  /// An edit that never became whole: the last one, and nobody relies on it. Or a lost sector, if
  /// an edit follows; or a bit of the type, if all the rest holds.
  bool unfinished(std::uint64_t offset, std::string_view rest) {
    const bool whole =
        rest[kTypeAt] == kNone && (holds_record(rest, kFull) || holds_record(rest, kFirst));
    if (in_edit_ || whole || edit_follows(offset, rest))
      return wrong(offset, "a record is damaged");
    out_.torn = true;
    return false;
  }

  bool edit_follows(std::uint64_t offset, std::string_view rest) {
    for (std::uint64_t next = offset / kBlockBytes * kBlockBytes;;) {
      for (; rest.size() > kHeaderBytes; rest.remove_prefix(1))
        if (begins_edit(rest)) return true;
      next += kBlockBytes;
      if (next >= size_ || !load(next)) return false;
      rest = block_;
    }
  }

  const wal::File& file_;
  std::uint64_t size_ = 0;
  std::string block_;
  std::string edit_;
  bool in_edit_ = false;  // its last record is still to come
  EditedState state_;
  Manifest out_;
};

/// Without the newline that ends it.
std::optional<std::string> current_manifest(wal::FileSystem& files, const std::string& directory) {
  const auto file = files.open(directory + "/CURRENT", wal::OpenMode::kRead);
  if (!file) return std::nullopt;
  Current current = read_current(**file);
  if (current.fault) return std::nullopt;
  return std::move(current.manifest);
}

}  // namespace

bool is_manifest(std::string_view path) {
  return path.substr(path.rfind('/') + 1).starts_with(kManifestPrefix);
}

std::size_t place_of_type(std::uint64_t offset) {
  return padding_at(offset) + kTypeAt;
}

std::string to_records(std::string_view content, std::uint64_t offset) {
  std::string records;
  for (bool begins = true; begins || !content.empty(); begins = false) {
    records.append(padding_at(offset + records.size()), '\0');
    const std::string_view part =
        content.substr(0, kBlockBytes - (offset + records.size()) % kBlockBytes - kHeaderBytes);
    content.remove_prefix(part.size());
    const Type ending = begins ? kFull : kLast, going_on = begins ? kFirst : kMiddle;
    std::string checked(1, content.empty() ? ending : going_on);
    checked += part;
    append_le(records, masked_crc(checked), static_cast<std::uint16_t>(part.size()));
    records += checked;
  }
  return records;
}

std::string from_records(std::string_view records, std::uint64_t offset) {
  std::string edit;
  for (ByteReader in(records); !in.rest().empty();) {
    in.take(padding_at(offset + records.size() - in.rest().size()) + sizeof(std::uint32_t));
    const auto length = in.le<std::uint16_t>();
    in.take(sizeof(Type));
    edit += in.take(length);
  }
  return edit;
}

std::set<std::string> keys_split_by_edit(std::string_view edit) {
  EditedState state;
  (void)take_edit(edit, &state);
  return split_keys_in(state);
}

std::optional<TableChanges> table_changes_in(std::string_view edit) {
  EditedState state;
  if (!take_edit(edit, &state)) return std::nullopt;
  return TableChanges{std::move(state.removed), std::move(state.tables), state.last_sequence};
}

std::string log_of_deletions(std::span<const std::string> keys, std::uint64_t sequence) {
  constexpr char kDeletion = 0;
  std::string batch;
  append_le(batch, sequence, static_cast<std::uint32_t>(keys.size()));
  for (const std::string& key : keys) {
    batch += kDeletion;
    append_varint(batch, key.size());
    batch += key;
  }
  return to_records(batch, 0);
}

Current read_current(const wal::File& file) {
  Current out;
  out.manifest.resize(kCurrentBytesMax);
  const auto got = file.read_at(0, {out.manifest.data(), out.manifest.size()});
  if (!got) {
    out.fault = read_fault(0, got.error());
    return out;
  }
  out.manifest.resize(*got);
  const std::string_view name = out.manifest;
  const std::size_t digits = name.find_last_not_of("0123456789", name.size() - 2);
  if (*got > 1 && name.back() == '\n' && name.substr(0, digits + 1) == kManifestPrefix)
    out.manifest.pop_back();
  else
    out.fault = FileFault{0, "it names no manifest"};
  return out;
}

Manifest read_manifest(const wal::File& file) {
  return ManifestReader(file).run();
}

std::optional<std::string> compacted_manifest(const wal::File& file, std::uint64_t end) {
  ManifestReader reader(file);
  if (const Manifest read = reader.run(); read.fault || read.end != end) return std::nullopt;
  std::string edit;
  for (const auto& [tag, field] : reader.state().fields) edit += field;
  for (const auto& [number, table] : reader.state().tables) edit += table.field;
  return to_records(edit, 0);
}

std::string manifest_in_use(wal::FileSystem& files, const std::string& directory) {
  return directory + '/' + current_manifest(files, directory).value_or("CURRENT");
}

std::optional<std::set<std::string>> files_in_use(wal::FileSystem& files,
                                                  const std::string& directory) {
  const auto current = current_manifest(files, directory);
  if (!current) return std::nullopt;
  const auto file = files.open(directory + '/' + *current, wal::OpenMode::kRead);
  if (!file) return std::nullopt;
  const Manifest manifest = read_manifest(**file);
  if (manifest.fault) return std::nullopt;
  std::set<std::string> names{*current};
  for (const std::uint64_t number : manifest.tables) names.insert(numbered_name(number, ".ldb"));
  return names;
}

}  // namespace cairn::kv
