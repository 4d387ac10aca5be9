// A text that must not be printed, such as a token.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace cairn::kv {

/// A Secret has no conversion to a string and no stream operator, so it reaches a log only through
/// an explicit reveal(). Copies share their bytes, which are overwritten when the last copy ends.
class Secret {
 public:
  /// Makes an empty secret.
  Secret() = default;
  /// Copies `text`. The caller's own bytes are left as they are.
  Secret(std::string_view text);
  Secret(const char* text) : Secret(std::string_view(text == nullptr ? "" : text)) {}
  Secret(const std::string& text) : Secret(std::string_view(text)) {}

  /// Says whether there is no text.
  [[nodiscard]] bool empty() const { return !bytes_; }
  /// Returns the text, which is valid as long as this secret is unchanged.
  [[nodiscard]] std::string_view reveal() const { return {bytes_.get(), bytes_ ? size_ : 0}; }

 private:
  std::shared_ptr<const char> bytes_;
  std::size_t size_ = 0;
};

}  // namespace cairn::kv
