// The look that kvbench takes before its first write: does a key that the run may write or delete
// hold a value of somebody else?
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

/// Lists the keys page by page. One thread at a time uses it.
class Survey {
 public:
  /// Covers the keys from number `first` on: the loaded ones, and any that the mix may add.
  Survey(const Work& work, std::uint64_t first);

  /// These three describe the next page.
  [[nodiscard]] const std::string& start() const { return start_; }
  [[nodiscard]] const std::string& end() const { return end_; }
  [[nodiscard]] std::uint32_t limit() const;

  /// Takes the items of a page, in their order.
  void see(std::string_view key, std::string_view value);

  /// Returns the first key with one of kvbench's names and somebody else's value.
  [[nodiscard]] const std::optional<std::string>& foreign_key() const { return foreign_key_; }
  [[nodiscard]] bool is_over() const { return foreign_key_ || start_ >= end_; }

 private:
  std::string start_;
  const std::string stem_;  // what all names have before their letter and number
  const std::size_t name_size_;
  const std::size_t value_size_;
  std::string end_;
  std::size_t largest_item_ = 0;
  std::optional<std::string> foreign_key_;
};

/// Returns the outcome of a page from which the server has left out keys that may not be read.
[[nodiscard]] inline Outcome partly_hidden_page() {
  return {.result = Outcome::Result::kError,
          .code = "forbidden",
          .detail = "this user may not read all of them"};
}

}  // namespace cairn::tools::bench
