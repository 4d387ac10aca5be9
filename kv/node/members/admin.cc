#include "kv/node/members/admin.h"

#include "kv/cluster/placement/hash.h"
#include "kv/command/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kPartitionBytesMin = 4 + 4 * 8 + 1 + 2;
constexpr std::size_t kReplicaBytesMin = 2 * 8 + 3;

void append_numbers(const std::vector<std::uint64_t>& numbers, std::string& out) {
  append_le(out, static_cast<std::uint16_t>(numbers.size()));
  for (const std::uint64_t number : numbers) append_le(out, number);
}

std::vector<std::uint64_t> read_numbers(ByteReader& in) {
  std::vector<std::uint64_t> numbers(in.count(in.le<std::uint16_t>(), 8));
  for (std::uint64_t& number : numbers) number = in.le<std::uint64_t>();
  return numbers;
}

void append_signed(std::int64_t value, std::string& out) {
  append_le(out, static_cast<std::uint64_t>(value));
}

std::int64_t read_signed(ByteReader& in) {
  return static_cast<std::int64_t>(in.le<std::uint64_t>());
}

GroupPlan read_group(ByteReader& in) {
  GroupPlan group;
  group.metadata = in.le<std::uint8_t>() != 0;
  group.partition = in.le<std::uint32_t>();
  group.voters_before = read_numbers(in);
  group.voters_after = read_numbers(in);
  group.learners_after = read_numbers(in);
  group.bytes_to_ship = in.le<std::uint64_t>();
  const std::size_t phases = in.count(in.le<std::uint8_t>(), 14);
  for (std::size_t i = 0; i < phases && in.ok(); ++i) {
    PlanPhase phase;
    phase.name = in.sized<std::uint16_t>();
    phase.voters = read_numbers(in);
    phase.also = read_numbers(in);
    phase.failures_tolerated = read_signed(in);
    group.phases.push_back(std::move(phase));
  }
  return group;
}

}  // namespace

std::string encode_change(const MemberChange& change) {
  std::string out;
  append_le(out, static_cast<std::uint8_t>(change.dry_run));
  append_le(out, change.promote);
  append_numbers(change.remove, out);
  append_le(out, static_cast<std::uint16_t>(change.add.size()));
  for (const NewMember& member : change.add) {
    append_le(out, member.id);
    append_le(out, static_cast<std::uint8_t>(member.learner));
    append_sized<std::uint16_t>(out, member.peer);
  }
  // Left out where they say nothing: a leader of an earlier version takes the rest.
  if (change.update.empty() && change.replicas == 0) return out;
  append_le(out, change.replicas);
  append_le(out, static_cast<std::uint16_t>(change.update.size()));
  for (const Member& member : change.update) {
    append_le(out, member.id);
    append_sized<std::uint16_t>(out, member.peer);
  }
  return out;
}

std::optional<MemberChange> decode_change(std::string_view bytes) {
  ByteReader in(bytes);
  MemberChange change;
  change.dry_run = in.le<std::uint8_t>() != 0;
  change.promote = in.le<std::uint64_t>();
  change.remove = read_numbers(in);
  const std::size_t added = in.count(in.le<std::uint16_t>(), 11);
  for (std::size_t i = 0; i < added && in.ok(); ++i) {
    NewMember member;
    member.id = in.le<std::uint64_t>();
    member.learner = in.le<std::uint8_t>() != 0;
    member.peer = in.sized<std::uint16_t>();
    change.add.push_back(std::move(member));
  }
  if (in.ok() && !in.done()) {
    change.replicas = in.le<std::uint32_t>();
    const std::size_t updated = in.count(in.le<std::uint16_t>(), 10);
    for (std::size_t i = 0; i < updated && in.ok(); ++i) {
      const auto id = in.le<std::uint64_t>();
      change.update.push_back({id, std::string(in.sized<std::uint16_t>())});
    }
  }
  if (!in.done()) return std::nullopt;
  return change;
}

std::string encode_number(std::uint64_t number) {
  std::string out;
  append_le(out, number);
  return out;
}

std::optional<std::uint64_t> decode_number(std::string_view bytes) {
  ByteReader in(bytes);
  const auto number = in.le<std::uint64_t>();
  if (!in.done()) return std::nullopt;
  return number;
}

std::string encode_rejoin(const RejoinRequest& request) {
  std::string out;
  append_le(out, request.node);
  append_le(out, request.incarnation);
  return out;
}

std::optional<RejoinRequest> decode_rejoin(std::string_view bytes) {
  ByteReader in(bytes);
  RejoinRequest request;
  request.node = in.le<std::uint64_t>();
  request.incarnation = in.le<std::uint64_t>();
  if (!in.done()) return std::nullopt;
  return request;
}

std::string encode_move(const MoveLeaderRequest& request) {
  std::string out;
  append_le(out, request.partition);
  append_le(out, request.to);
  return out;
}

std::optional<MoveLeaderRequest> decode_move(std::string_view bytes) {
  ByteReader in(bytes);
  MoveLeaderRequest request;
  request.partition = in.le<std::uint32_t>();
  request.to = in.le<std::uint64_t>();
  if (!in.done()) return std::nullopt;
  return request;
}

std::string encode_numbers(const std::vector<std::uint32_t>& numbers) {
  std::string out;
  for (const std::uint32_t number : numbers) append_le(out, number);
  return out;
}

std::optional<std::vector<std::uint32_t>> decode_numbers(std::string_view bytes) {
  if (bytes.size() % 4 != 0 || bytes.size() / 4 > kPartitionsMax) return std::nullopt;
  ByteReader in(bytes);
  std::vector<std::uint32_t> numbers(bytes.size() / 4);
  for (std::uint32_t& number : numbers) number = in.le<std::uint32_t>();
  return numbers;
}

std::string encode_partitions(const std::vector<PartitionView>& partitions) {
  std::string out;
  append_le(out, static_cast<std::uint32_t>(partitions.size()));
  for (const PartitionView& partition : partitions) {
    append_le(out, partition.id);
    for (const std::uint64_t number :
         {partition.leader, partition.term, partition.commit, partition.applied})
      append_le(out, number);
    append_le(out, static_cast<std::uint8_t>(partition.joint));
    append_le(out, static_cast<std::uint16_t>(partition.replicas.size()));
    for (const ReplicaView& replica : partition.replicas) {
      append_le(out, replica.node);
      append_le(out, replica.match);
      append_sized<std::uint8_t>(out, replica.state);
      append_sized<std::uint8_t>(out, replica.role);
      append_le(out, static_cast<std::uint8_t>(replica.diverged));
    }
  }
  return out;
}

std::optional<std::vector<PartitionView>> decode_partitions(std::string_view bytes) {
  ByteReader in(bytes);
  std::vector<PartitionView> partitions(in.count(in.le<std::uint32_t>(), kPartitionBytesMin));
  for (PartitionView& partition : partitions) {
    partition.id = in.le<std::uint32_t>();
    for (std::uint64_t* number :
         {&partition.leader, &partition.term, &partition.commit, &partition.applied})
      *number = in.le<std::uint64_t>();
    partition.joint = in.le<std::uint8_t>() != 0;
    partition.replicas.resize(in.count(in.le<std::uint16_t>(), kReplicaBytesMin));
    for (ReplicaView& replica : partition.replicas) {
      replica.node = in.le<std::uint64_t>();
      replica.match = in.le<std::uint64_t>();
      replica.state = in.sized<std::uint8_t>();
      replica.role = in.sized<std::uint8_t>();
      replica.diverged = in.le<std::uint8_t>() != 0;
    }
  }
  if (!in.done()) return std::nullopt;
  return partitions;
}

std::string encode_plan(const MemberPlan& plan) {
  std::string out;
  append_le(out, plan.change);
  append_le(out, plan.bytes_to_ship);
  append_signed(plan.failures_tolerated, out);
  append_le(out, static_cast<std::uint32_t>(plan.groups.size()));
  for (const GroupPlan& group : plan.groups) {
    append_le(out, static_cast<std::uint8_t>(group.metadata));
    append_le(out, group.partition);
    append_numbers(group.voters_before, out);
    append_numbers(group.voters_after, out);
    append_numbers(group.learners_after, out);
    append_le(out, group.bytes_to_ship);
    append_le(out, static_cast<std::uint8_t>(group.phases.size()));
    for (const PlanPhase& phase : group.phases) {
      append_sized<std::uint16_t>(out, phase.name);
      append_numbers(phase.voters, out);
      append_numbers(phase.also, out);
      append_signed(phase.failures_tolerated, out);
    }
  }
  return out;
}

std::optional<MemberPlan> decode_plan(std::string_view bytes) {
  ByteReader in(bytes);
  MemberPlan plan;
  plan.change = in.le<std::uint64_t>();
  plan.bytes_to_ship = in.le<std::uint64_t>();
  plan.failures_tolerated = read_signed(in);
  const std::size_t groups = in.count(in.le<std::uint32_t>(), 20);
  for (std::size_t i = 0; i < groups && in.ok(); ++i) plan.groups.push_back(read_group(in));
  if (!in.done()) return std::nullopt;
  return plan;
}

}  // namespace cairn::kv
