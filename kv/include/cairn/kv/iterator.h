// Walks over the keys of a Snapshot in their order, across all partitions.
//
//   auto it = snapshot.iterator({.prefix = "user/"});
//   for (it.seek("user/7"); it.valid(); it.next()) use(it.key(), it.value());
//   it.status().value();
//
//   for (auto [key, value] : snapshot.iterator({.prefix = "user/"})) use(key, value);
#pragma once

#include <cstddef>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// A half-open range of keys, as in ScanOptions.
struct IteratorOptions {
  std::string prefix{};
  std::string start{};
  std::string end{};
  bool keys_only = false;  // leave the values empty
};

/// An iterator is for one thread at a time, and keeps its snapshot's view for as long as it lives.
/// After an error it stays invalid, and status() returns the error.
class Iterator {
 public:
  ~Iterator();
  Iterator(Iterator&&) noexcept;
  Iterator& operator=(Iterator&&) noexcept;

  /// Says whether the iterator is positioned at an item.
  [[nodiscard]] bool valid() const;
  /// Returns the error that made the iterator invalid. Running off the range is not an error.
  [[nodiscard]] Result<void> status() const;

  /// Goes to the first item of the range whose key is not below `key`.
  void seek(StringViewArg key);
  void seek_first();
  void seek_last();
  /// next() and prev() do nothing while the iterator is invalid.
  void next();
  void prev();

  /// The views last until the iterator moves to another item. They are empty while it is not valid.
  [[nodiscard]] std::string_view key() const;
  [[nodiscard]] std::string_view value() const;
  /// Returns a copy of the item, with its revisions and its lease.
  [[nodiscard]] Item item() const;

  struct Entry {
    std::string_view key, value;
  };
  /// Supports range-for, starting at the iterator's current position. A loop could not tell an
  /// error from the end, so an error throws Exception, as Result::value() does.
  class Position {
   public:
    using value_type = Entry;                // NOLINT(readability-identifier-naming)
    using difference_type = std::ptrdiff_t;  // NOLINT(readability-identifier-naming)

    explicit Position(Iterator& iterator) : iterator_(&iterator) {}
    Entry operator*() const { return {iterator_->key(), iterator_->value()}; }
    Position& operator++() {
      iterator_->next();
      return *this;
    }
    void operator++(int) { iterator_->next(); }
    bool operator==(std::default_sentinel_t /*end*/) const {
      if (iterator_->valid()) return false;
      iterator_->status().value();
      return true;
    }

   private:
    Iterator* iterator_;
  };
  [[nodiscard]] Position begin() { return Position(*this); }
  [[nodiscard]] static std::default_sentinel_t end() { return {}; }

 private:
  friend class Snapshot;
  class Impl;
  explicit Iterator(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace cairn::kv
