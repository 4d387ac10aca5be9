#include "http/etcd/wire/grpc.h"

#include <algorithm>
#include <charconv>

#include "http/text/encodings.h"

namespace cairn::http::etcd::wire {

void append_frame(std::string& out, const MessageType& type, const void* message) {
  const std::size_t start = out.size();
  out.append(kFrameHeaderBytes, '\0');
  encode_protobuf(out, type, message);
  std::size_t length = out.size() - start - kFrameHeaderBytes;
  for (std::size_t i = kFrameHeaderBytes - 1; i > 0; --i, length >>= 8)
    out[start + i] = static_cast<char>(length & 0xFF);
}

Frame first_frame(std::string_view bytes, std::size_t message_bytes_max) {
  if (bytes.size() < kFrameHeaderBytes) return {};
  std::size_t length = 0;
  for (std::size_t i = 1; i < kFrameHeaderBytes; ++i)
    length = (length << 8) | static_cast<unsigned char>(bytes[i]);
  Frame frame{.size = kFrameHeaderBytes + length};
  if (bytes[0] != 0) {
    frame.state = Frame::State::kCompressed;
  } else if (length > message_bytes_max) {
    frame.state = Frame::State::kTooLarge;
  } else if (bytes.size() >= frame.size) {
    frame.state = Frame::State::kComplete;
    frame.message = bytes.substr(kFrameHeaderBytes, length);
  }
  return frame;
}

std::optional<std::chrono::milliseconds> parse_grpc_timeout(std::string_view text) {
  using std::chrono::milliseconds;
  constexpr std::size_t kDigitsMax = 8;
  if (text.size() < 2 || text.size() > kDigitsMax + 1) return std::nullopt;
  std::uint32_t count = 0;
  const char* const unit = &text.back();
  if (std::from_chars(text.data(), unit, count).ptr != unit) return std::nullopt;
  switch (*unit) {
    case 'H':
      return std::chrono::hours(count);
    case 'M':
      return std::chrono::minutes(count);
    case 'S':
      return std::chrono::seconds(count);
    case 'm':
      return milliseconds(count);
    case 'u':
      return std::chrono::ceil<milliseconds>(std::chrono::microseconds(count));
    case 'n':
      return std::chrono::ceil<milliseconds>(std::chrono::nanoseconds(count));
    default:
      return std::nullopt;
  }
}

std::string format_grpc_timeout(std::chrono::milliseconds timeout) {
  constexpr std::int64_t kCountMax = 99'999'999;
  const std::int64_t count = std::max<std::int64_t>(timeout.count(), 0);
  if (count <= kCountMax) return std::to_string(count) + 'm';
  return std::to_string(std::min(count / 1000, kCountMax)) + 'S';
}

std::string encode_grpc_message(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte <= '~' && c != '%')
      out += c;
    else
      append_percent_encoded(out, {&c, 1});
  }
  return out;
}

/// gRPC wants a message with a broken escape to be shown as it has come.
std::string decode_grpc_message(std::string_view text) {
  return percent_decode(text).value_or(std::string(text));
}

}  // namespace cairn::http::etcd::wire
