// The header fields of a response for Beast's serializer, as lines in one array. Beast's own
// container keeps a sorted tree, which makes the head of a get six times as dear. Pure.
#pragma once

#include <boost/asio/buffer.hpp>
#include <boost/beast/core/string_type.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/container/small_vector.hpp>
#include <boost/optional/optional.hpp>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cairn::http {

/// A model of Beast's Fields, to which fields can only be added.
class FlatFields {
 public:
  /// The value is made of all the parts, which are texts or numbers. No text may have a line end.
  template <class... Parts>
  void add(std::string_view name, const Parts&... parts) {
    const std::size_t most = name.size() + (size_at_most(parts) + ... + kBytesAroundValue);
    if (size_ + most > bytes_.size())
      bytes_.resize(2 * (size_ + most), boost::container::default_init);
    char* end = put(put(bytes_.data() + size_, name), ": ");
    ((end = put(end, parts)), ...);
    size_ = static_cast<std::size_t>(put(end, "\r\n") - bytes_.data());
  }

  /// Puts the status line before the fields and the empty line behind them, so the head is one
  /// buffer.
  class writer {  // NOLINT(readability-identifier-naming): Beast's name
   public:
    using const_buffers_type = boost::asio::const_buffer;

    writer(const FlatFields& fields, unsigned /*version*/, unsigned status) {
      const std::string_view reason = reason_of(status).substr(0, kReasonBytesMax);
      char* const first = fields.bytes_.data() + kReasonBytesMax - reason.size();
      put(put(put(put(put(first, "HTTP/1.1 "), status), " "), reason), "\r\n");
      const char* const end = put(fields.bytes_.data() + fields.size_, "\r\n");
      head_ = {first, static_cast<std::size_t>(end - first)};
    }
    [[nodiscard]] const_buffers_type get() const { return head_; }

   private:
    boost::asio::const_buffer head_;
  };

 protected:
  // Beast's message calls these.
  using Text = boost::beast::string_view;
  [[nodiscard]] Text get_method_impl() const { return {}; }
  [[nodiscard]] Text get_target_impl() const { return {}; }
  [[nodiscard]] Text get_reason_impl() const { return {}; }
  [[nodiscard]] bool get_chunked_impl() const { return is_chunked_; }
  [[nodiscard]] bool get_keep_alive_impl(unsigned /*version*/) const { return keeps_alive_; }
  [[nodiscard]] bool has_content_length_impl() const { return has_length_; }
  void set_method_impl(Text /*method*/) {}
  void set_target_impl(Text /*target*/) {}
  void set_reason_impl(Text /*reason*/) {}
  void set_chunked_impl(bool is_chunked) {
    is_chunked_ = is_chunked;
    if (is_chunked) add("Transfer-Encoding", "chunked");
  }
  void set_content_length_impl(const boost::optional<std::uint64_t>& length) {
    has_length_ = length.has_value();
    if (length) add("Content-Length", *length);
  }
  void set_keep_alive_impl(unsigned /*version*/, bool keeps_alive) {
    keeps_alive_ = keeps_alive;
    if (!keeps_alive) add("Connection", "close");
  }

 private:
  static constexpr std::size_t kReasonBytesMax = 40;
  static constexpr std::size_t kStatusLineBytes = sizeof "HTTP/1.1 200 \r\n" - 1 + kReasonBytesMax;
  static constexpr std::size_t kBytesAroundValue = sizeof ": \r\n\r\n" - 1;  // with the empty line
  static constexpr std::size_t kDigitsMax = 20;
  static constexpr std::size_t kUsualBytes = 512;

  /// RFC 9110 has renamed two statuses since Boost 1.81.
  static std::string_view reason_of(unsigned status) {
    if (status == 413) return "Content Too Large";
    if (status == 422) return "Unprocessable Content";
    return obsolete_reason(static_cast<boost::beast::http::status>(status));
  }
  static std::size_t size_at_most(std::string_view text) { return text.size(); }
  static std::size_t size_at_most(std::uint64_t /*number*/) { return kDigitsMax; }
  static char* put(char* to, std::string_view text) { return to + text.copy(to, text.size()); }
  static char* put(char* to, std::uint64_t number) {
    return std::to_chars(to, to + kDigitsMax, number).ptr;
  }

  mutable boost::container::small_vector<char, kUsualBytes> bytes_{kUsualBytes,
                                                                   boost::container::default_init};
  std::size_t size_ = kStatusLineBytes;  // The room for the status line counts.
  bool is_chunked_ = false;
  bool has_length_ = false;
  bool keeps_alive_ = true;
};

}  // namespace cairn::http
