#include "kv/offline/backups/change_file.h"

#include <charconv>
#include <utility>

#include "cairn/kv/lease.h"
#include "kv/backup/backup_format.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/util/bytes.h"
#include "kv/command/util/hex.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/node/watch/change_record.h"

namespace cairn::kv {
namespace {

constexpr std::string_view kChangeMagic = "CAIRNCHG";
constexpr std::uint32_t kChangeFileVersion = 3;
constexpr std::size_t kChangeBlockBytes = 256u << 10;
constexpr std::size_t kChangeBlockHeadBytes = 12;
constexpr Revision kRevisionLimit = Revision{1} << 53;
constexpr std::size_t kNameDigits = 16;

std::string padded_revision(Revision revision) {
  const std::string digits = std::to_string(revision);
  return std::string(kNameDigits - std::min(kNameDigits, digits.size()), '0') + digits;
}

class ChangeReader {
 public:
  explicit ChangeReader(const std::string& path) : path_(path) {}

  Result<ChangeHeader> open(wal::FileSystem& files) {
    auto file = files.open(path_, wal::OpenMode::kRead);
    const auto size = file ? (*file)->size() : file.error();
    if (!size) return Error(Errc::kIo, path_ + ": " + size.error().message());
    file_ = std::move(*file);
    size_ = *size;
    if (auto got = read(kChangeHeaderBytes); !got) return got.error();
    ByteReader in(bytes_);
    if (in.take(kChangeMagic.size()) != kChangeMagic) return damage("this is no change file");
    const auto version = in.le<std::uint32_t>(), flags = in.le<std::uint32_t>();
    ChangeHeader header{.has_access_control = (flags & 1U) != 0, .catches_up = (flags & 2U) != 0};
    for (std::uint64_t* field :
         {&header.cluster, &header.after, &header.upto, &header.date_ms, &header.chain})
      *field = in.le<std::uint64_t>();
    if (in.le<std::uint64_t>() != hash64(bytes_.substr(0, kChangeHeaderBytes - 8)))
      return damage("the header is damaged");
    if (version > kChangeFileVersion)
      return Error(Errc::kNewerFormat, path_ + " was made by a newer version: use that one");
    if (version == 0 || flags > (version == 1 ? 1U : 3U) || header.after >= header.upto ||
        header.upto >= kRevisionLimit)
      return damage("the header is malformed");
    return version == 1 ? header : read_history(header);
  }

  Result<void> read_blocks(const ChangeHeader& header,
                           const std::function<void(const SavedChange&)>& visit) {
    std::uint64_t chain = 0;
    for (Revision least = header.after + 1; at_ + bytes_.size() < size_;) {
      if (auto got = read(kChangeBlockHeadBytes); !got) return got;
      ByteReader head(bytes_);
      const auto length = head.le<std::uint32_t>();
      const auto check = head.le<std::uint64_t>();
      if (length > kBackupBlockMax) return damage("a block is too large");
      if (auto got = read(length); !got) return got;
      chain = hash64(bytes_, chain);
      if (chain != check) return damage("a block is damaged");
      for (std::string_view rest = bytes_; !rest.empty();) {
        const std::optional<SavedChange> saved = take_saved_change(rest);
        if (!saved || saved->change.revision < least || saved->change.revision > header.upto)
          return damage("a change is malformed or out of order");
        least = saved->change.revision;
        if (visit) visit(*saved);
      }
    }
    if (chain != header.chain) return damage("the file ends too early");
    return {};
  }

 private:
  Result<ChangeHeader> read_history(ChangeHeader header) {
    const std::uint64_t seed = hash64(bytes_);
    if (auto got = read(kChangeHistoryBytes); !got) return got.error();
    ByteReader in(bytes_);
    for (std::uint64_t* field :
         {&header.began, &header.broke, &header.digest_after, &header.digest_upto,
          &header.backup_ms, &header.recorded, &header.shipped_backup_ms, &header.begun_backup_id})
      *field = in.le<std::uint64_t>();
    if (in.le<std::uint64_t>() != hash64(bytes_.substr(0, kChangeHistoryBytes - 8), seed))
      return damage("the header is damaged");
    if (header.began == 0 || header.broke > header.began || header.began > header.after ||
        header.recorded > header.upto)
      return damage("the header is malformed");
    return header;
  }

  Error damage(const char* what) const {
    return {Errc::kCorrupt, path_ + " at " + std::to_string(at_) + ": " + what};
  }

  Result<void> read(std::size_t count) {
    at_ += bytes_.size();
    if (count > size_ - at_) return damage("the file ends too early");
    bytes_.resize(count);
    const auto got = file_->read_at(at_, bytes_);
    if (!got) return Error(Errc::kIo, path_ + ": " + got.error().message());
    if (*got < count) return damage("the file ends too early");
    return {};
  }

  const std::string& path_;
  std::unique_ptr<wal::File> file_;
  std::uint64_t size_ = 0, at_ = 0;
  std::string bytes_;  // the bytes that were last read, from the file offset `at_`
};

}  // namespace

std::uint64_t digest_of_change(const ChangeView& change) {
  return hash64(change.value,
                hash64(change.key, change.revision) + (change.removed ? 0 : change.version));
}

void append_saved_change(std::string& out, const SavedChange& saved) {
  append_change(out, saved.change);
  if (lease_in_word(saved.change.lease) != 0)
    append_le(out, static_cast<std::uint64_t>(saved.lease_ttl.count()));
}

std::optional<SavedChange> take_saved_change(std::string_view& bytes) {
  SavedChange saved;
  if (!take_change(bytes, saved.change) || saved.change.key.empty()) return std::nullopt;
  if (lease_in_word(saved.change.lease) == 0) return saved;
  ByteReader in(bytes);
  const auto ttl_ms = in.le<std::uint64_t>();
  if (!in.ok() || std::cmp_greater(ttl_ms, kLeaseTtlMax.count())) return std::nullopt;
  saved.lease_ttl = std::chrono::milliseconds(ttl_ms);
  bytes = in.rest();
  return saved;
}

std::string change_file_name(const ChangeHeader& header) {
  return "cairn-" + padded_hex(header.cluster) + '-' + padded_revision(header.after) + '-' +
         padded_revision(header.upto).append(kChangeFileSuffix);
}

std::optional<ChangeHeader> parse_change_file_name(std::string_view name) {
  ChangeHeader named;
  if (name.size() != change_file_name(named).size()) return std::nullopt;
  const char* at = name.data() + std::string_view("cairn-").size();
  for (std::uint64_t* field : {&named.cluster, &named.after, &named.upto}) {
    std::from_chars(at, at + kNameDigits, *field, field == &named.cluster ? 16 : 10);
    at += kNameDigits + 1;
  }
  if (name != change_file_name(named) || named.upto >= kRevisionLimit) return std::nullopt;
  return named;
}

wal::Result<void> ChangeFileWriter::add(const SavedChange& saved) {
  append_saved_change(block_, saved);
  has_long_ttl_ = has_long_ttl_ || ttl_in_word(saved.change.lease) > kTtlMax;
  return block_.size() < kChangeBlockBytes ? wal::Result<void>() : write_block();
}

wal::Result<void> ChangeFileWriter::write_block() {
  const std::size_t header_bytes = kChangeHeaderBytes + (names_history_ ? kChangeHistoryBytes : 0);
  std::string bytes(out_.size() == 0 ? header_bytes : 0, '\0');
  chain_ = hash64(block_, chain_);
  append_le(bytes, static_cast<std::uint32_t>(block_.size()), chain_);
  bytes += block_;
  block_.clear();
  return out_.append(bytes);
}

wal::Result<void> ChangeFileWriter::finish(const ChangeHeader& header) {
  wal::Result<void> done = write_block();
  const std::uint32_t flags =
      (header.has_access_control ? 1U : 0U) | (names_history_ && header.catches_up ? 2U : 0U);
  const std::uint32_t version = !names_history_ ? 1 : has_long_ttl_ ? kChangeFileVersion : 2;
  std::string bytes(kChangeMagic);
  append_le(bytes, version, flags, header.cluster, header.after, header.upto, header.date_ms,
            chain_);
  append_le(bytes, hash64(bytes));
  if (names_history_) {
    std::string more;
    append_le(more, header.began, header.broke, header.digest_after, header.digest_upto,
              header.backup_ms, header.recorded, header.shipped_backup_ms, header.begun_backup_id);
    append_le(more, hash64(more, hash64(bytes)));
    bytes += more;
  }
  if (done) done = out_.file().write_at(0, bytes);
  return done ? out_.file().sync() : done;
}

Result<ChangeHeader> read_change_header(wal::FileSystem& files, const std::string& path) {
  return ChangeReader(path).open(files);
}

Result<ChangeHeader> read_change_file(wal::FileSystem& files, const std::string& path,
                                      const std::function<void(const SavedChange&)>& visit) {
  ChangeReader reader(path);
  Result<ChangeHeader> header = reader.open(files);
  if (!header) return header;
  if (auto whole = reader.read_blocks(*header, visit); !whole) return whole.error();
  return header;
}

}  // namespace cairn::kv
