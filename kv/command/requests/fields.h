// How a struct lists its fields. The wire form (codec.h), its JSON and its schema in the OpenAPI
// document (http/json/json_shape.h) all come from that one list:
//
//   template <>
//   struct FieldList<Fence> : FieldListOf<Fence> {
//     static constexpr std::string_view kName = "Fence";
//     static void list(auto& f, auto& x) {
//       f(1, "name", x.name, style::kBytes);  // on the wire and in JSON
//       f(2, x.token);                        // on the wire only
//       f.json("valid", x.token != 0);        // in JSON only
//     }
//   };
//
// Numbers rise and are never reused. A field that is zero or empty is not sent, so zero or empty in
// a new field must mean what the request meant before it had the field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cairn::kv {

template <class T>
struct FieldList;

template <class T>
struct FieldListOf {
  using Value = T;
  /// The number of members that are never serialized, such as a stop token. A test checks that all
  /// other members are listed.
  static constexpr std::size_t kLocalMembers = 0;
};

template <class T>
concept HasFieldList = requires {
  FieldList<T>::kLocalMembers;
};

/// The highest value of `Enum`. Every enumeration that is sent on the wire specializes this.
template <class Enum>
inline constexpr auto kLastEnumerator = nullptr;

/// Serialization options of a field, beyond what its type implies. Combine styles with `|`.
struct FieldStyle {
  std::uint32_t flags = 0;
  std::uint32_t min = 0, max = 0;  // bounds of a number in a request body; none if both are 0

  [[nodiscard]] constexpr bool has(FieldStyle other) const { return (flags & other.flags) != 0; }
  friend constexpr FieldStyle operator|(FieldStyle a, FieldStyle b) {
    return {a.flags | b.flags, a.min | b.min, a.max | b.max};
  }
};

namespace style {

// Styles for the wire form. A reader refuses a request with an unknown field, and skips an unknown
// field of a reply. The exceptions are a hint, without which the request has the same result, and a
// critical field, without which the reply would mislead.
inline constexpr FieldStyle kHint{1U << 0};      // a request's field that a reader may skip
inline constexpr FieldStyle kCritical{1U << 1};  // a reply's field that a reader must know

// Styles for JSON.
inline constexpr FieldStyle kBytes{1U << 2};     // NAME, or NAME_base64 if it is not UTF-8
inline constexpr FieldStyle kQuoted{1U << 3};    // a number of 64 bits, as a string
inline constexpr FieldStyle kCursor{1U << 4};    // bytes in base64url
inline constexpr FieldStyle kUnixTime{1U << 5};  // milliseconds since 1970, as RFC 3339
inline constexpr FieldStyle kInline{1U << 6};    // a struct whose members join the outer object
inline constexpr FieldStyle kOrNull{1U << 7};    // null in place of 0
inline constexpr FieldStyle kIfSet{1U << 8};     // left out if it is false, 0 or empty
inline constexpr FieldStyle kOptional{1U << 9};  // the field is absent from some answers
inline constexpr FieldStyle kLeftOut{1U << 10};  // the field is omitted from this answer

// Styles for the JSON body of a request.
inline constexpr FieldStyle kSize{1U << 11};      // bytes, or a text such as "64MiB"
inline constexpr FieldStyle kTtl{1U << 12};       // a duration that is valid as a lease's ttl
inline constexpr FieldStyle kAddress{1U << 13};   // printable ASCII
inline constexpr FieldStyle kRequired{1U << 14};  // only for the schema; the route enforces it

[[nodiscard]] constexpr FieldStyle only_if(bool present) {
  return present ? kOptional : kOptional | kLeftOut;
}
[[nodiscard]] constexpr FieldStyle range(std::uint32_t min, std::uint32_t max) {
  return {0, min, max};
}

}  // namespace style

/// Appears in JSON as the number of a partition, or "metadata".
struct PartitionName {
  bool metadata = false;
  std::uint32_t partition = 0;
};

}  // namespace cairn::kv
