// Bounds the memory of answers that are being read. A read reserves the most that it may take
// before it begins, and waits in order of arrival until that is free. Only the event loop uses this
// class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class ReadBudget {
 public:
  /// A read that is known to need at most this much does not wait behind large reads.
  static constexpr std::size_t kSmallBytes = 256u << 10;

  ReadBudget(Runtime& runtime, std::size_t capacity);

  /// Says whether a read of this size would begin at once. A read that is alone always does.
  [[nodiscard]] bool has_room(std::size_t bytes) const { return queue_.empty() && fits(bytes); }

  /// Calls `read(Callback<T>)` once the bytes are reserved; its answer frees them. `done` gets
  /// kOverloaded if they are not reserved before the deadline, or if too many reads wait.
  template <class T, class Read>
  void run(std::size_t bytes, Micros deadline, Read read, Callback<T> done) {
    auto begin = [this, bytes, read = std::move(read),
                  done = std::move(done)](const Result<void>& reserved) mutable {
      if (!reserved) return done(reserved.error());
      read(Callback<T>([this, bytes, done = std::move(done)](Result<T>&& result) {
        CAIRN_INVARIANT(reserved_ >= bytes, "a read gives its memory back once");
        reserved_ -= bytes;
        done(std::move(result));
        admit();
      }));
    };
    if (!has_room(bytes)) return enqueue(deadline, {bytes, std::move(begin)});
    reserved_ += bytes;
    begin(Result<void>());
  }

  /// Like run(), but a small read begins at once.
  template <class T, class Read>
  void run_if_large(std::size_t bytes, Micros deadline, Read read, Callback<T> done) {
    if (bytes <= kSmallBytes) return read(std::move(done));
    run(bytes, deadline, std::move(read), std::move(done));
  }

  [[nodiscard]] std::size_t waiting() const { return queue_.size(); }
  [[nodiscard]] std::size_t reserved() const { return reserved_; }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  struct Waiting {
    std::size_t bytes = 0;
    Callback<void> done;
  };

  [[nodiscard]] bool fits(std::size_t bytes) const {
    return reserved_ == 0 || reserved_ + bytes <= capacity_;
  }
  void enqueue(Micros deadline, Waiting&& read);
  [[nodiscard]] Error count_refusal();
  void admit();

  const Runtime& runtime_;
  const std::size_t capacity_;
  std::size_t reserved_ = 0;
  Waiters<Waiting> queue_;
  bool admitting_ = false;
  std::uint64_t refused_ = 0;
};

}  // namespace cairn::kv
