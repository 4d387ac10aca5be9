// The field Cairn-Leader, by which the answer to a forwarded request names the leader.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "http/handlers/backend.h"
#include "http/handlers/handlers.h"
#include "http/text/json_text.h"
#include "http/wire/response.h"

namespace cairn::http {

/// A request for data that came to a node which did not lead its partition.
class Forwarded {
 public:
  [[nodiscard]] static std::optional<Forwarded> of(const Call& call, const Backend& backend) {
    if (call.access == Access::kNothing || call.route == nullptr || call.route->streams) return {};
    const bool has_key = std::string_view(call.route->path) == "/v1/kv/{key}";
    if (backend.leader_hint(has_key ? std::optional<std::string_view>(call.key) : std::nullopt)
            .is_here)
      return {};
    Forwarded forwarded;
    if (has_key) forwarded.key_ = call.key;
    return forwarded;
  }

  /// Names who leads now, for that may have changed while the request was under way. A stranger
  /// learns nothing, and a read that was answered here has gained nothing from the leader.
  void name_leader(const Backend& backend, Response& response) const {
    const bool is_answer =
        response.status < 400 || response.status == 404 || response.status == 412;
    if (!is_answer || (response.served && response.served->path == kv::ReadPath::kLocal)) return;
    const kv::LeaderHint leader = backend.leader_hint(key_);
    if (leader.is_here || leader.node == 0) return;
    response.leader = text_of(leader);
  }

 private:
  [[nodiscard]] static std::string text_of(const kv::LeaderHint& leader) {
    using namespace std::string_view_literals;
    constexpr std::size_t kUsualBytes = 64;
    std::string text;
    text.reserve(kUsualBytes);
    append_number(text += "node="sv, leader.node);
    const auto needs_escape = [](char c) { return c == '"' || c == '\\'; };
    if (!leader.http.empty() && std::ranges::none_of(leader.http, needs_escape))
      text.append(", http=\""sv).append(leader.http).push_back('"');
    if (leader.partition) append_number(text += ", partition="sv, *leader.partition);
    return text;
  }

  std::optional<std::string> key_;
};

}  // namespace cairn::http
