// Reads and writes the table of quotas in any partition, on this node or another.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/quota_command.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

/// The body of a peer's RequestKind::kQuota. Its answer is QuotaRecords.
struct QuotaAsk {
  enum class Kind : std::uint8_t {
    kRead,    // the record of the prefix in `group`
    kList,    // the records of the prefix and of all longer ones
    kSettle,  // redistribute the quota, if it is unsettled or `group` lacks room for `growth`
  };
  Kind kind = Kind::kRead;
  raft::GroupId group = 0;
  std::string prefix{};
  Volume growth{};
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;  // of the sender's partition map
};
[[nodiscard]] std::string encode_quota_ask(const QuotaAsk& ask);
[[nodiscard]] std::optional<QuotaAsk> decode_quota_ask(std::string_view bytes);

/// Only the event loop uses this class.
class QuotaPartitions {
 public:
  struct Needs {
    Runtime& runtime;
    const Routes& routes;
    LocalData& data;
    Reads& reads;
    /// Proposes a command to its partition's log.
    std::function<void(raft::GroupId, Command, Micros deadline, Callback<Answer>)> submit;
  };
  /// One result for each of the groups that were named, in their order.
  template <class T>
  using Each = Callback<std::vector<T>>;

  explicit QuotaPartitions(Needs needs) : needs_(std::move(needs)) {}

  [[nodiscard]] std::uint32_t epoch() const { return needs_.routes.epoch(); }
  /// Returns the group whose record of the quota is the authority.
  [[nodiscard]] raft::GroupId home_of(std::string_view prefix) const {
    return needs_.routes.group_of(prefix);
  }
  /// Returns the groups that can hold keys with this prefix, beginning with home_of(prefix).
  [[nodiscard]] std::vector<raft::GroupId> groups_of(std::string_view prefix) const;

  /// Sends a command to a group. A refusal by the quotas table comes back as an error.
  void send(raft::GroupId group, const QuotaCommand& command, Micros deadline,
            Callback<Answer> done) const;
  /// Sends each group its command, in parallel. `done` runs once all have ended.
  void send_each(const std::vector<raft::GroupId>& groups,
                 const std::function<QuotaCommand(raft::GroupId)>& command_for, Micros deadline,
                 Each<Answer> done) const;
  /// Reads each group linearizably. The groups do not share a snapshot.
  void read_each(const std::vector<raft::GroupId>& groups, QuotaAsk ask, Micros deadline,
                 Each<QuotaRecords> done) const;
  /// Reads the replica here, and never asks another node.
  void read_here(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done) const;
  /// Like read_here(), but does not wait for the replica to be up to date.
  void read_applied(const QuotaAsk& ask, Callback<QuotaRecords> done) const;
  /// Asks another node with a replica of `group`, preferably the leader.
  void ask_peer(raft::GroupId group, const QuotaAsk& ask, Micros deadline,
                Callback<QuotaRecords> done) const;

 private:
  const Needs needs_;
};

}  // namespace cairn::kv
