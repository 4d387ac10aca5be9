// The wire encoding of a Request and its Reply between clients and nodes. It is never stored.
// README.md describes both forms. A request's stop token is not encoded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/request.h"

namespace cairn::kv {

enum class WireForm : std::uint8_t {
  kTagged,      // numbered fields; from version 4 of the native protocol and feature level 5 on
  kPositional,  // the form that older clients and nodes read; it takes no new fields
};

[[nodiscard]] WireForm wire_form_of(std::string_view bytes);

[[nodiscard]] std::string encode_tagged(const Request& request);
[[nodiscard]] std::string encode_tagged(const Reply& reply);
/// Returns nullopt if the request is of a kind, or sets a field, that the form lacks.
[[nodiscard]] std::optional<std::string> encode_positional(const Request& request);
/// Omits the fields that the positional form lacks. Sets `complete` if no value was lost that way.
[[nodiscard]] std::string encode_positional(const Reply& reply, bool* complete = nullptr);
/// Uses the positional form, which every peer reads, unless the request needs the tagged form.
[[nodiscard]] std::string encode_for_peer(const Request& request);

/// These read either form. The error is kUpgradePending if the bytes have a kind, a field or a
/// value that this build does not know and must not ignore, and kBadRequest if they are malformed.
[[nodiscard]] Result<Request> request_from(std::string_view bytes);
[[nodiscard]] Result<Reply> reply_from(std::string_view bytes);

}  // namespace cairn::kv
