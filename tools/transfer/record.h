// A key with its value and its lifetime, as it travels between a file and a cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::tools::transfer {

// The most that a node can be set to take.
inline constexpr std::size_t kKeyBytesMax = 4096;
inline constexpr std::size_t kValueBytesMax = 8u << 20;
inline constexpr std::uint64_t kTtlMillisecondsMin = 1000;
inline constexpr std::uint64_t kTtlMillisecondsMax = 3653ull * 24 * 3600 * 1000;

struct Record {
  std::string key;
  std::string value;
  std::uint64_t ttl_ms = 0;  // 0: permanent
  std::uint64_t lease = 0;   // an id in the cluster that the record comes from; 0: none
  std::uint64_t line = 0;    // 0: it does not come from a text

  [[nodiscard]] std::size_t bytes() const { return key.size() + value.size(); }
};

using RecordSink = std::function<void(Record&&)>;

/// Reads seconds, or a duration such as "10m", into milliseconds.
[[nodiscard]] std::optional<std::uint64_t> parse_ttl(const std::string& text);
inline constexpr const char* kTtlOfKey =
    "\"ttl\" must be seconds above 0 and up to 10 years; a permanent key has none";

/// Returns the line and the key, for a message. No message shows a value.
[[nodiscard]] std::string place_of(const Record& record);
/// Returns a key or a name in quotes, shortened and harmless to a terminal.
[[nodiscard]] std::string in_quotes(std::string_view name);

/// Appends UTF-8 text in quotes.
void append_json_string(std::string& out, std::string_view text);
/// Appends `"name":"text"`, or `"name_base64":"…"` if the bytes are not UTF-8.
void append_json_member(std::string& out, std::string_view name, std::string_view bytes);
/// Appends milliseconds as seconds with up to three decimals.
void append_seconds(std::string& out, std::uint64_t milliseconds);
/// Appends the record as a line of an export.
void append_export_line(std::string& out, const Record& record);

}  // namespace cairn::tools::transfer
