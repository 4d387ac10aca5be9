// An open file or folder that closes itself.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "tools/lib/output/piecewise_sync.h"
#include "tools/transfer/failure.h"

namespace cairn::tools::transfer {

class Descriptor {
 public:
  /// Takes what open() has returned, also if that has failed.
  explicit Descriptor(int number = -1) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Descriptor() {
    if (number_ >= 0) ::close(number_);
  }

  [[nodiscard]] int number() const { return number_; }
  [[nodiscard]] bool is_open() const { return number_ >= 0; }

  /// Returns 0 at the end. `name` is what a failure calls the file.
  std::size_t read_some(char* to, std::size_t size, const std::string& name) const {
    for (;;) {
      const ssize_t got = ::read(number_, to, size);
      if (got >= 0) return static_cast<std::size_t>(got);
      if (errno != EINTR) throw_system_failure("cannot read " + name);
    }
  }

  /// Returns the rest of the file, or more than `most` bytes of it.
  [[nodiscard]] std::string read_all(std::size_t most, const std::string& name) const {
    std::string bytes;
    for (std::size_t got = 1; got > 0 && bytes.size() <= most;) {
      const std::size_t size = bytes.size();
      bytes.resize(size + size / 2 + 512);
      got = read_some(bytes.data() + size, bytes.size() - size, name);
      bytes.resize(size + got);
    }
    bytes.shrink_to_fit();
    return bytes;
  }

  void write_all(std::string_view bytes, const std::string& name) const {
    while (!bytes.empty()) {
      const ssize_t written = ::write(number_, bytes.data(), bytes.size());
      if (written < 0 && errno != EINTR) throw_system_failure("cannot write " + name);
      if (written <= 0) continue;
      bytes.remove_prefix(static_cast<std::size_t>(written));
      if (!sync_full_piece(number_, static_cast<std::size_t>(written)))
        throw_system_failure("cannot sync " + name);
    }
  }

 private:
  int number_;
};

}  // namespace cairn::tools::transfer
