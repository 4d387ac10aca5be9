// Checks a request's query parameters and header fields against its route, and reads them. What the
// route does not list is refused by name: nothing is ever ignored.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "cairn/kv/item.h"
#include "http/routing/conditions.h"
#include "http/routing/router.h"
#include "http/wire/request.h"
#include "http/wire/target.h"

namespace cairn::http {

class JsonReader;

/// The parameters that several topics share.
namespace parameter {
using Type = Parameter::Type;
inline constexpr Parameter kExplain{
    .name = "explain", .type = Type::kFlag, .help = "Say in Server-Timing where the time went."};
inline constexpr Parameter kPrefix{
    .name = "prefix", .type = Type::kText, .help = "Only what begins with this."};
inline constexpr Parameter kStart{
    .name = "start", .type = Type::kText, .help = "The first key of the range."};
inline constexpr Parameter kEnd{
    .name = "end", .type = Type::kText, .help = "The range ends before this key."};
inline constexpr Parameter kLimit{
    .name = "limit",
    .type = Type::kPageSize,
    .help = "The most entries that this answer covers. Without it and a cursor, it covers all."};
inline constexpr Parameter kAll{
    .name = "all", .type = Type::kFlag, .help = "all=true lets an empty prefix mean all keys."};
inline constexpr Parameter kCursor{
    .name = "cursor", .type = Type::kCursor, .help = "`next` of the answer before."};
inline constexpr Parameter kPrevious{
    .name = "prev", .type = Type::kFlag, .help = "Also return the item as it was before."};
inline constexpr Parameter kWaitForChange{
    .name = "wait",
    .type = Type::kWait,
    .help = "Wait so long, up to 24 hours, while If-None-Match names the ETag."};
inline constexpr Parameter kIfMatch{
    .name = "If-Match", .type = Type::kIfMatch, .help = "Only if the ETag is one of these."};
inline constexpr Parameter kIfNoneMatch{.name = "If-None-Match",
                                        .type = Type::kIfNoneMatch,
                                        .help = "Only if the ETag is none of these."};
inline constexpr Parameter kAnyTag{.name = "If-None-Match", .type = Type::kAnyTag, .help = ""};
inline constexpr Parameter kIdempotencyKey{
    .name = "Idempotency-Key",
    .type = Type::kIdempotencyKey,
    .help = "A repeat with the same key gets the first answer."};
inline constexpr Parameter kAfterRevision{
    .name = "Cairn-Min-Revision",
    .type = Type::kMinRevision,
    .help = "What is written gets a higher revision than this."};
inline constexpr Parameter kFence{.name = "If-Fence",
                                  .type = Type::kFence,
                                  .help = "NAME=TOKEN: only if this lock has had no newer holder."};
}  // namespace parameter

class Params {
 public:
  /// Both outlive this.
  Params(const Query& query, const Fields& fields) : query_(query), fields_(fields) {}

  /// Complains of a value that is not of its parameter's type, of what the route does not list, and
  /// of what is missing. The readers below then complain only of values that exclude each other.
  void check(std::span<const Parameter> known, std::uint32_t page_size_max);

  /// Absent, or the value.
  std::optional<std::string_view> text(std::string_view name) const;
  /// Absent or "false" or "0": no. Empty or "true" or "1": yes.
  bool flag(std::string_view name);
  std::uint32_t number(std::string_view name, std::uint32_t otherwise, std::uint32_t min = 0,
                       std::uint32_t max = UINT32_MAX);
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
  /// Reads ?limit= and ?cursor= into a request. Without both it asks for everything, and with only
  /// a cursor for `usual` entries.
  void page(auto& request, std::uint32_t usual) {
    if (text("cursor")) request.cursor = cursor();
    if (text("cursor") || text("limit")) request.limit = number("limit", usual);
  }
  /// Says whether ?all= allows an empty prefix. An unset variable leaves it empty, which does not.
  bool allows_all_keys() { return flag("all") && text("all") != ""; }
  /// Reads If-Fence.
  std::optional<kv::Fence> fence();
  /// Reads the consistency, the moment to read at, Cairn-Min-Revision and If-Fence.
  /// `date_ms` is asked for the present if ?at= needs it.
  kv::ReadOptions read_options(const std::function<std::uint64_t()>& date_ms);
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
  /// Complains of a body that says anything, for a route whose terms all stand in the query.
  void no_body(std::string_view body);

  /// Returns the first complaint, if there is one.
  [[nodiscard]] std::optional<std::string> complaint() {
    return std::exchange(complaint_, std::nullopt);
  }
  /// Only the first complaint is kept.
  void complain(std::string text);

 private:
  std::optional<std::chrono::milliseconds> duration(std::string_view name);
  void check_value(const Parameter& parameter, std::uint32_t page_size_max);
  void check_fields(std::span<const Parameter> known);
  kv::Consistency consistency();
  kv::Revision min_revision();
  kv::LeaseId lease();
  kv::Revision moment(std::uint64_t date_ms);

  const Query& query_;
  const Fields& fields_;
  std::optional<std::string> complaint_;
};

[[nodiscard]] constexpr bool is_revision(std::uint64_t n) {
  return n > 0 && n < std::uint64_t{1} << 53;
}
/// Reads the value of a flag as Params::flag() does. Returns none if it is neither yes nor no.
[[nodiscard]] std::optional<bool> parse_flag(std::string_view text) noexcept;
[[nodiscard]] std::optional<kv::LeaseId> parse_lease_id(std::string_view text) noexcept;
/// Reads a duration, and complains unless a key or a lease can live that long.
std::chrono::milliseconds read_ttl(JsonReader& json);
/// The digits of a revision, 1 .. 2^53 - 1.
[[nodiscard]] std::optional<kv::Revision> parse_revision(std::string_view text) noexcept;

}  // namespace cairn::http
