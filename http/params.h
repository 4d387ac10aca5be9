// Reads a request's query parameters and header fields. What no one asked for is refused by name:
// nothing is ever ignored.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "http/conditions.h"
#include "http/request.h"
#include "http/target.h"

namespace cairn::http {

class JsonReader;

class Params {
 public:
  /// Both outlive this.
  Params(const Query& query, const Fields& fields) : query_(query), fields_(fields) {}

  /// Absent, or the value. Each name is asked for once.
  std::optional<std::string_view> text(std::string_view name);
  /// Absent or "false" or "0": no. Empty or "true" or "1": yes.
  bool flag(std::string_view name);
  std::uint32_t number(std::string_view name, std::uint32_t otherwise, std::uint32_t min,
                       std::uint32_t max);
  /// Returns 0 if the parameter is absent, as do the next three.
  kv::Revision revision(std::string_view name);
  /// Reads ?ttl=, the life of a key or a lock.
  std::chrono::milliseconds ttl();
  /// Reads ?wait=.
  std::chrono::milliseconds wait();
  /// Reads ?wait= of a read, which needs If-None-Match to say what it has seen.
  std::chrono::milliseconds wait_for_change();
  /// Reads ?cursor= of a list, which is the store's in base64url. It is empty if it is absent.
  std::string cursor();
  /// Reads If-Fence.
  std::optional<kv::Fence> fence();
  /// Reads Last-Event-ID, which is empty if it is absent.
  std::string_view last_event_id();

  /// Reads the consistency, the moment to read at, Cairn-Min-Revision and If-Fence.
  kv::ReadOptions read_options();
  /// Idempotency-Key; empty: none.
  std::string idempotency_key();
  /// If-Match and If-None-Match.
  Conditions conditions();
  struct WriteTerms {
    kv::WriteOptions options;
    Conditions beyond;  // what `options` cannot say; see CheckedWrite
  };
  /// Reads the conditions, fence and Idempotency-Key of a write, and the lease or ttl of one that
  /// may `create` an item.
  WriteTerms write_terms(bool create);
  /// The answers of this route have no ETag: If-None-Match always holds, unless it is "*".
  void no_tags();
  /// Complains of a body that says anything, for a route whose terms all stand in the query.
  void no_body(std::string_view body);

  /// Call last: the first thing wrong, or what nobody asked for. None: all is well.
  [[nodiscard]] std::optional<std::string> complaint();
  /// Only the first complaint is kept.
  void complain(std::string text);

 private:
  std::optional<std::chrono::milliseconds> duration(std::string_view name);
  void read_consistency(kv::ReadOptions& options);
  kv::Revision moment();

  const Query& query_;
  const Fields& fields_;
  std::uint32_t used_ = 0;  // a bit for each parameter of the query; there are at most 32
  bool read_fields_used_ = false, conditions_used_ = false, idempotency_key_used_ = false;
  bool fence_used_ = false, last_event_id_used_ = false;
  std::optional<std::string> complaint_;
};

[[nodiscard]] constexpr bool is_revision(std::uint64_t n) {
  return n > 0 && n < std::uint64_t{1} << 53;
}
/// Reads the value of a flag as Params::flag() does. Returns none if it is neither yes nor no.
[[nodiscard]] std::optional<bool> parse_flag(std::string_view text) noexcept;
[[nodiscard]] std::optional<kv::LeaseId> parse_lease_id(std::string_view text) noexcept;
/// Reads a duration, and complains unless a lease can live that long.
std::chrono::milliseconds read_ttl(JsonReader& json);
/// The digits of a revision, 1 .. 2^53 - 1.
[[nodiscard]] std::optional<kv::Revision> parse_revision(std::string_view text) noexcept;

}  // namespace cairn::http
