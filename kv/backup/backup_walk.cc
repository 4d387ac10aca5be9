// Reading a backup: bytes that may be anything until they are checked.
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "kv/backup/backup_compression.h"
#include "kv/backup/backup_format.h"
#include "kv/backup/backup_map.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kHeaderBytesMax = 4096;
constexpr const char* kStopped = "its reader could not go on";

BackupFault what_else_it_is(std::string_view first_bytes) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kCompressed{
      {{"\x1f\x8b", "gzip"},
       {"\x28\xb5\x2f\xfd", "zstd"},
       {"\xfd"
        "7zXZ",
        "xz"}}};
  for (const auto& [magic, name] : kCompressed) {
    if (first_bytes.starts_with(magic))
      return {.what = "this is compressed by " + std::string(name) + ": uncompress it first",
              .foreign_compression = true};
  }
  if (first_bytes.starts_with("CAIRNCHG"))
    return {.what = "this is a change file: name the folder that holds it and its full backup"};
  // The first page of a bbolt database has this number behind its header.
  if (first_bytes.size() >= 20 && first_bytes.substr(16, 4) == "\xed\xda\x0c\xed")
    return {.what =
                "this is not a backup, but a snapshot of etcd: start an etcd from it with `etcdctl "
                "snapshot restore`, and run `kvctl import --from etcd://HOST:PORT`"};
  return {.what = "this is not a backup"};
}

class Walk {
 public:
  Walk(const BackupBytes& source, BackupVisitor& visitor, BackupFault* fault)
      : input_(source), visitor_(visitor), fault_(fault) {}

  std::optional<BackupSummary> run() {
    if (!read_header()) return std::nullopt;
    for (;;) {
      Block block;
      if (!read_block(&block)) return std::nullopt;
      if (block.kind == kBackupEnd) {
        if (!read_end(block)) return std::nullopt;
        return summary_;
      }
      if (!read_chunk(block)) return std::nullopt;
    }
  }

 private:
  struct Block {
    std::uint64_t at = 0;
    std::uint32_t kind = 0;
    std::uint32_t partition = 0;
    std::string payload;
  };

  bool wrong(std::uint64_t at, std::string what, bool newer = false) {
    if (input_.is_compressed()) what += " (the offset is that in the uncompressed backup)";
    if (fault_ != nullptr) *fault_ = {at, std::move(what), newer};
    return false;
  }
  bool unreadable() {
    if (fault_ != nullptr) *fault_ = input_.fault();
    return false;
  }
  bool read(std::size_t size, std::string* out);
  bool read_header();
  bool read_block(Block* block);
  bool read_chunk(const Block& block);
  bool read_entries(const Block& block);
  bool read_end(const Block& block);

  BackupInput input_;
  BackupVisitor& visitor_;
  BackupFault* fault_;
  BackupSummary summary_;
  BackupMap map_;
  std::uint64_t at_ = 0;
  std::uint64_t chain_ = 0;
  std::uint64_t blocks_ = 0;
  // Of the partition that is being read:
  std::uint32_t partition_ = 0;
  ChunkReader reader_;
  std::optional<StateDigest> digest_;
  std::optional<GroupRecord> record_;
  std::string last_key_;
  std::uint64_t entries_ = 0;
};

bool Walk::read(std::size_t size, std::string* out) {
  out->resize(size);
  const auto got = input_.read({out->data(), size});
  if (!got) return unreadable();
  if (*got < size) return wrong(at_ + *got, "the backup ends too early");
  at_ += size;
  return true;
}

bool Walk::read_header() {
  std::string bytes;
  if (!read(kBackupHeaderBytes, &bytes)) return false;
  if (!bytes.starts_with(kBackupMagic)) {
    if (fault_ != nullptr) *fault_ = what_else_it_is(bytes);
    return false;
  }
  ByteReader in(std::string_view(bytes).substr(kBackupMagic.size()));
  const auto version = in.le<std::uint32_t>();
  const auto size = in.le<std::uint32_t>();
  // Every version keeps magic, version, size and the check at its end in these places, so that
  // "newer" is believed only when the check holds.
  if (size < kBackupHeaderBytes || size > kHeaderBytesMax) return wrong(0, "the header is damaged");
  std::string rest;
  if (!read(size - kBackupHeaderBytes, &rest)) return wrong(0, "the header is damaged");
  const std::string whole = bytes + rest;
  const std::string_view checked = std::string_view(whole).substr(0, size - 8);
  if (ByteReader(std::string_view(whole).substr(size - 8)).le<std::uint64_t>() != hash64(checked)) {
    return wrong(0, "the header is damaged");
  }
  if (version > kNewestLevel) {
    return wrong(0,
                 "made by a newer version (format " + std::to_string(version) +
                     ", this one reads " + std::to_string(kNewestLevel) + "): use that one",
                 true);
  }
  BackupHeader& header = summary_.header;
  header.level = static_cast<FeatureLevel>(version);
  header.cluster = in.le<std::uint64_t>();
  header.partitions = in.le<std::uint32_t>();
  header.hash_id = in.le<std::uint32_t>();
  header.hash_seed = in.le<std::uint64_t>();
  header.moment = in.le<std::uint64_t>();
  header.wall_ms = in.le<std::uint64_t>();
  header.id = in.le<std::uint64_t>();
  if (version == 0 || size != kBackupHeaderBytes) {
    return wrong(0, "the header is damaged");
  }
  if (header.partitions == 0) return wrong(24, "it has no partition");
  chain_ = hash64(bytes);
  return visitor_.header(header) || wrong(0, kStopped);
}

bool Walk::read_block(Block* block) {
  block->at = at_;
  std::string head;
  if (!read(kBackupBlockHeadBytes, &head)) return false;
  ByteReader in(head);
  const auto magic = in.le<std::uint32_t>();
  block->kind = in.le<std::uint32_t>();
  block->partition = in.le<std::uint32_t>();
  const auto length = in.le<std::uint32_t>();
  const auto check = in.le<std::uint64_t>();
  chain_ = hash64(std::string_view(head).substr(0, kBackupBlockHeadBytes - 8), chain_);
  if (magic != kBackupBlockMagic || check != chain_) {
    return wrong(block->at, "the head of a block is damaged");
  }
  if (length > kBackupBlockMax) return wrong(block->at, "a block is too large");
  if (!read(length, &block->payload)) return false;
  chain_ = hash64(block->payload, chain_);
  std::string tail;
  if (!read(8, &tail)) return false;
  if (ByteReader(tail).le<std::uint64_t>() != chain_) {
    return wrong(block->at, "the content of a block is damaged");
  }
  if (block->kind != kBackupChunk && block->kind != kBackupEnd) {
    return wrong(block->at, "a block of an unknown kind");
  }
  ++blocks_;
  visitor_.progress(input_.consumed());
  return true;
}

bool Walk::read_chunk(const Block& block) {
  if (block.partition != partition_ || partition_ >= summary_.header.partitions) {
    return wrong(block.at, "a block of another partition than the next one");
  }
  if (const auto read = reader_.read(block.payload); !read) {
    const bool newer = read.error() == EngineError::kNewerFormat;
    return wrong(block.at, newer ? "made by a newer version: use that one" : "a chunk is damaged",
                 newer);
  }
  if (!digest_) {
    const StreamHead& head = *reader_.head();
    record_ = decode_replicated(head.replicated);
    if (!record_ || head.cluster != summary_.header.cluster || head.group != partition_ + 1) {
      return wrong(block.at, "a partition's head is not what it must be");
    }
    digest_.emplace(head.replicated);
    summary_.revision_max =
        std::max({summary_.revision_max, record_->last_revision, record_->ceiling});
    if (!visitor_.partition_begin(partition_, head)) return wrong(block.at, kStopped);
  }
  if (!read_entries(block)) return false;
  if (!reader_.tail()) return true;
  const StreamTail& tail = *reader_.tail();
  if (tail.entries != entries_ || tail.digest != digest_->value()) {
    return wrong(block.at, "a partition's digest does not hold");
  }
  if (!visitor_.partition_end(partition_)) return wrong(block.at, kStopped);
  summary_.entries += entries_;
  ++partition_;
  reader_ = ChunkReader();
  digest_.reset();
  last_key_.clear();
  entries_ = 0;
  return true;
}

bool Walk::read_entries(const Block& block) {
  for (;;) {
    const auto more = reader_.next();
    if (!more) return wrong(block.at, "an entry is cut off");
    if (!*more) return true;
    const std::string_view key = reader_.key();
    if (key.size() < 2 || key <= last_key_) return wrong(block.at, "keys are out of order");
    if (!acceptable_record(record_->level, key, reader_.value())) {
      return wrong(block.at, "a record is not what its space allows");
    }
    last_key_.assign(key);
    digest_->add(key, reader_.value());
    ++entries_;
    if (key.front() == static_cast<char>(Space::kCurrent)) ++summary_.items;
    map_.note(partition_, key, reader_.value());
    if (!visitor_.entry(partition_, key, reader_.value())) return wrong(block.at, kStopped);
  }
}

bool Walk::read_end(const Block& block) {
  ByteReader in(block.payload);
  const auto blocks = in.le<std::uint64_t>();
  const auto bytes = in.le<std::uint64_t>();
  const auto partitions = in.le<std::uint32_t>();
  if (!in.done() || blocks + 1 != blocks_ || bytes != block.at ||
      partitions != summary_.header.partitions) {
    return wrong(block.at, "the end does not fit what came before it");
  }
  if (partition_ != partitions) return wrong(block.at, "a partition is missing or not complete");
  summary_.serving = partitions;
  if (!map_.empty()) {
    const std::optional<PartitionMap> map = map_.at(summary_.header);
    if (!map) return wrong(block.at, "its partitions do not own each key exactly once");
    summary_.serving = map->serving();
    summary_.has_copies = map_.has_foreign_items();
  }
  // A snapshot for etcdctl is padded with zeros to whole sectors, and ends with a SHA-256. That is
  // not checked, since the blocks' own checks cover all that is used.
  constexpr std::size_t kSectorBytes = 512, kSha256Bytes = 32;
  const std::size_t padding = (kSectorBytes - at_ % kSectorBytes) % kSectorBytes;
  std::string more(padding + kSha256Bytes + 1, '\0');
  const auto got = input_.read({more.data(), more.size()});
  if (!got) return unreadable();
  const bool for_etcdctl =
      *got == padding + kSha256Bytes && more.find_first_not_of('\0') >= padding;
  if (*got != 0 && !for_etcdctl) return wrong(at_, "there are bytes after the end");
  summary_.bytes = input_.consumed();
  return true;
}

}  // namespace

std::optional<BackupSummary> walk_backup(const BackupBytes& source, BackupVisitor& visitor,
                                         BackupFault* fault) {
  return Walk(source, visitor, fault).run();
}

}  // namespace cairn::kv
