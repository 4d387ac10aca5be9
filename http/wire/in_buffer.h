// Bytes read and not yet consumed, in one piece. Small while idle, so that ten thousand idle
// connections cost little.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>

namespace cairn::http {

class InBuffer {
 public:
  /// `max`: the most that may stand unconsumed.
  explicit InBuffer(std::size_t max) : max_(std::max(max, kSmall)) {}

  [[nodiscard]] std::string_view unread() const { return {data_.get() + begin_, end_ - begin_}; }
  /// Moves nothing: a read may be under way into prepare()'s space.
  void consume(std::size_t n) { begin_ += n; }

  /// How much is expected: nothing but perhaps the end of the input, a head, or a body.
  enum class Expect : std::size_t { kEnd = 256, kHead = 4096, kBody = 65'536 };

  [[nodiscard]] bool full() const { return end_ - begin_ >= max_; }
  /// Returns where to read to, which is never empty unless the buffer is full().
  [[nodiscard]] std::span<char> prepare(Expect expect) {
    if (begin_ == end_) {
      begin_ = end_ = 0;
      resize(static_cast<std::size_t>(expect));
    }
    if (end_ == capacity_ && begin_ > 0) {
      std::memmove(data_.get(), data_.get() + begin_, end_ - begin_);
      end_ -= begin_;
      begin_ = 0;
    }
    if (end_ == capacity_ && capacity_ < max_) resize(std::clamp(capacity_ * 2, kSmall, max_));
    return {data_.get() + end_, capacity_ - end_};
  }
  void commit(std::size_t n) { end_ += n; }
  /// Memory held beyond that of an idle connection.
  [[nodiscard]] std::size_t extra() const { return std::max(capacity_, kSmall) - kSmall; }

 private:
  static constexpr std::size_t kSmall = static_cast<std::size_t>(Expect::kHead);

  void resize(std::size_t capacity) {
    if (capacity == capacity_) return;
    auto data = std::make_unique_for_overwrite<char[]>(capacity);
    std::memcpy(data.get(), data_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
    data_ = std::move(data);
    capacity_ = capacity;
  }

  std::size_t max_;
  std::unique_ptr<char[]> data_ = std::make_unique_for_overwrite<char[]>(kSmall);
  std::size_t capacity_ = kSmall, begin_ = 0, end_ = 0;
};

}  // namespace cairn::http
