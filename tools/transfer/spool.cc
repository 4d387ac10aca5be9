#include "tools/transfer/spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>

namespace cairn::tools::transfer {

void Spool::append(std::string_view bytes) {
  constexpr std::size_t kTailBytesMax = 4u << 20;
  tail_ += bytes;
  if (tail_.size() < kTailBytesMax) return;
  if (!file_.is_open()) {
    const char* const chosen = std::getenv("TMPDIR");
    const std::string folder = chosen != nullptr && *chosen != 0 ? chosen : "/tmp";
    file_name_ = "a temporary file in " + in_quotes(folder) + " (TMPDIR chooses the folder)";
    std::string path = folder + "/kvctl-XXXXXX";
    file_ = Descriptor(::mkostemp(path.data(), O_CLOEXEC));
    if (!file_.is_open()) throw_system_failure("cannot create " + file_name_);
    ::unlink(path.c_str());
  }
  file_.write_all(tail_, file_name_);
  file_bytes_ += tail_.size();
  tail_.clear();
}

void Spool::append_number(std::uint64_t number) {
  std::array<char, 10> bytes{};
  std::size_t size = 0;
  for (; number >= 0x80; number >>= 7) bytes[size++] = static_cast<char>(number | 0x80);
  bytes[size++] = static_cast<char>(number);
  append({bytes.data(), size});
}

void Spool::append_sized(std::string_view bytes) {
  append_number(bytes.size());
  append(bytes);
}

void Spool::append_record(const Record& record) {
  append_sized(record.key);
  append_number(record.ttl_ms);
  append_number(record.lease);
  append_number(record.line);
  append_sized(record.value);
}

void Spool::copy(std::uint64_t from, char* to, std::size_t size) const {
  while (size > 0 && from < file_bytes_) {
    const ssize_t got = ::pread(file_.number(), to, size, static_cast<off_t>(from));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) throw_system_failure("cannot read " + file_name_);
    const auto count = static_cast<std::size_t>(got);
    from += count;
    to += count;
    size -= count;
  }
  if (size > 0) tail_.copy(to, size, from - file_bytes_);
}

void SpoolReader::read(char* to, std::size_t size) {
  constexpr std::uint64_t kBufferBytes = 32u << 10;
  while (size > 0) {
    if (at_ == buffer_.size()) {
      if (next_ == end_) throw Failure("a temporary file was damaged");
      buffer_.resize(std::min(kBufferBytes, end_ - next_));
      spool_->copy(next_, buffer_.data(), buffer_.size());
      next_ += buffer_.size();
      at_ = 0;
    }
    const std::size_t copied = buffer_.copy(to, size, at_);
    at_ += copied;
    to += copied;
    size -= copied;
  }
}

std::string SpoolReader::bytes(std::size_t size) {
  std::string out(size, '\0');
  read(out.data(), size);
  return out;
}

std::uint64_t SpoolReader::number() {
  std::uint64_t number = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    char byte = 0;
    read(&byte, 1);
    number |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
    if ((byte & 0x80) == 0) break;
  }
  return number;
}

Record SpoolReader::record_without_value() {
  return {.key = sized(), .ttl_ms = number(), .lease = number(), .line = number()};
}

}  // namespace cairn::tools::transfer
