// What nodes ask each other about the cluster itself: plain values and their byte form, carried as
// the bodies of requests and as the `admin` arm of replies. Decoders are total.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"

namespace cairn::kv {

/// Not asked by people: a directory wants to come back under its node's id.
struct RejoinRequest {
  std::uint64_t node = 0;
  std::uint64_t incarnation = 0;
};

[[nodiscard]] std::string encode_change(const MemberChange& change);  // without its timeout
[[nodiscard]] std::optional<MemberChange> decode_change(std::string_view bytes);
[[nodiscard]] std::string encode_number(std::uint64_t number);
[[nodiscard]] std::optional<std::uint64_t> decode_number(std::string_view bytes);
[[nodiscard]] std::string encode_rejoin(const RejoinRequest& request);
[[nodiscard]] std::optional<RejoinRequest> decode_rejoin(std::string_view bytes);
[[nodiscard]] std::string encode_move(const MoveLeaderRequest& request);
[[nodiscard]] std::optional<MoveLeaderRequest> decode_move(std::string_view bytes);
/// Of partitions; at most 4096.
[[nodiscard]] std::string encode_numbers(const std::vector<std::uint32_t>& numbers);
[[nodiscard]] std::optional<std::vector<std::uint32_t>> decode_numbers(std::string_view bytes);
/// Without `wanted`, which the cluster record says.
[[nodiscard]] std::string encode_partitions(const std::vector<PartitionView>& partitions);
[[nodiscard]] std::optional<std::vector<PartitionView>> decode_partitions(std::string_view bytes);
[[nodiscard]] std::string encode_plan(const MemberPlan& plan);
[[nodiscard]] std::optional<MemberPlan> decode_plan(std::string_view bytes);

}  // namespace cairn::kv
