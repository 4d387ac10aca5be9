#include "kv/node/service/read/all_partition_reads.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "cairn/kv/option_ranges.h"
#include "kv/command/codec/limits.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/service/read/lease_lists.h"

namespace cairn::kv {
namespace {

constexpr std::uint32_t kUsageLimitMax = 10'000;
constexpr std::size_t kReadingsMax = 16'384;
/// The most memory for one partition's part of a page. A part ends after 1 MiB of stored records,
/// which take more room in memory.
constexpr std::size_t kPartBytesMax = 2u << 20;
/// What a PrefixUsage takes besides its prefix. A simulated run must not depend on a sizeof.
constexpr std::size_t kPrefixUsageBytes = 48;

std::optional<Error> check_settings(const HistorySettings& settings) {
  if (settings.window.count() < 0 || settings.window > kHistoryWindowMax)
    return Error(Errc::kBadRequest, "window must be 0, which turns history off, or up to 365 days");
  if (const OptionRange& bytes = option_ranges::kHistoryBytesMax;
      !bytes.contains(settings.bytes_max))
    return Error(Errc::kBadRequest, "bytes_max must be " + bytes.text());
  return std::nullopt;
}

Result<HistoryCommand> history_change_of(const HistoryRequest& asked, const PartitionMap& map) {
  using Kind = HistoryCommand::Kind;
  if (int{asked.change.has_value()} + int{asked.compact != 0} + int{asked.serves_etcd.has_value()} >
      1)
    return Error(Errc::kBadRequest, "ask for new settings, `compact` and `serves_etcd` one by one");
  if (asked.change) {
    if (auto bad = check_settings(*asked.change)) return std::move(*bad);
    return HistoryCommand{Kind::kChange, *asked.change};
  }
  if (asked.serves_etcd == false) return HistoryCommand{Kind::kUnmarkEtcd};
  if (map.size() > 1 && map.serving() == 1) return emptied_partitions_remain();
  if (map.size() > 1)
    return Error(Errc::kCrossPartition,
                 "only a cluster of one partition can serve etcd clients or compact its history: "
                 "`kvctl partitions 1` merges it");
  if (asked.compact != 0) return HistoryCommand{.kind = Kind::kCompact, .revision = asked.compact};
  return HistoryCommand{Kind::kMarkEtcd, {kEtcdHistoryWindow}};
}

/// Adds the reason to a bare kBadRequest of the history table, which refuses a well-formed command
/// for only one reason.
Error explain_history_refusal(Error error) {
  if (error.code == Errc::kBadRequest && error.detail.empty())
    error.detail =
        "the cluster serves etcd clients, which need history: start every node without --etcd, and "
        "run `kvctl etcd off` first";
  return error;
}

std::optional<Error> check_usage(const UsageRequest& asked) {
  if (asked.limit > kUsageLimitMax) return Error(Errc::kBadRequest, "limit must be 0 to 10000");
  if (asked.prefix.size() > kCommandKeyBytesMax)
    return Error(Errc::kKeyTooLarge, "the prefix is longer than a key can be");
  return std::nullopt;
}

/// Merges the partitions' states. If a change of settings has not reached all partitions, the
/// shortest window counts.
HistoryState merge_history(const std::vector<HistoryState>& parts, Revision complete_from) {
  HistoryState all{.oldest = complete_from};
  for (const HistoryState& part : parts) {
    if (&part == &parts.front() || part.settings.window < all.settings.window)
      all.settings = part.settings;
    all.oldest = std::max(all.oldest, part.oldest);
    all.revision = std::max(all.revision, part.revision);
    all.bytes += part.bytes;
    all.compacted = std::max(all.compacted, part.compacted);
    all.serves_etcd = all.serves_etcd || part.serves_etcd;
    all.ttls_unknown_until = std::max(all.ttls_unknown_until, part.ttls_unknown_until);
  }
  if (all.settings.window.count() == 0) all.oldest = 0;
  return all;
}

}  // namespace

Usage merge_usage(const std::vector<Usage>& parts, std::uint32_t limit) {
  Usage all;
  std::map<std::string_view, PrefixUsage> children;
  // The merged list ends at `horizon`, the lowest last child of any truncated part, because that
  // part's later children are unknown.
  std::optional<std::string_view> horizon;
  for (const Usage& part : parts) {
    all.total = {part.total.prefix, all.total.keys + part.total.keys,
                 all.total.bytes + part.total.bytes};
    all.revision = std::max(all.revision, part.revision);
    std::string_view last;
    for (const PrefixUsage& child : part.children) {
      PrefixUsage& sum = children[child.prefix];
      sum.keys += child.keys;
      sum.bytes += child.bytes;
      last = child.prefix;
    }
    if (part.more) horizon = std::min(horizon.value_or(last), last);
  }
  for (const auto& [prefix, sum] : children) {
    if (all.children.size() == limit || (horizon && prefix > *horizon)) break;
    all.children.push_back({std::string(prefix), sum.keys, sum.bytes});
  }
  all.more = horizon || all.children.size() < children.size();
  return all;
}

void AllPartitionReads::history(const HistoryRequest& asked, Callback<HistoryState> done) {
  const Micros deadline = ticker_.deadline_of(asked.timeout);
  if (asked.change || asked.compact != 0 || asked.serves_etcd)
    return change_history(asked, deadline, std::move(done));
  if (!awaits_suggestion()) return history_state(deadline, std::move(done), /*complete=*/true);
  // Apply this node's history options first. Otherwise a node that has just started would say that
  // history is off.
  const HistorySettings wanted{runtime_.options().history, runtime_.options().history_bytes_max};
  submit_to_all({HistoryCommand::Kind::kSuggest, wanted}, deadline,
                [this, deadline, done = std::move(done)](const Result<void>&) {
                  history_state(deadline, done, /*complete=*/true);
                });
}

bool AllPartitionReads::awaits_suggestion() const {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (runtime_.options().history.count() == 0 || !engine) return false;
  return std::any_of(replicas_.all().begin(), replicas_.all().end(), [&](const auto& one) {
    const GroupMaintenance maintenance = engine->maintenance(one.first);
    return routes_.map().partition_of_group(one.first) != kNoPartition &&
           !maintenance.history_chosen && maintenance.history.window.count() == 0;
  });
}

void AllPartitionReads::change_history(const HistoryRequest& asked, Micros deadline,
                                       Callback<HistoryState> done) {
  const Result<HistoryCommand> command = history_change_of(asked, routes_.map());
  if (!command) return done(command.error());
  auto report = [done](Result<HistoryState> state) {
    if (state) return done(std::move(state));
    Error error = state.error();
    error.committed = Committed::kYes;
    done(std::move(error));
  };
  submit_to_all(*command, deadline, [this, deadline, done, report](const Result<void>& changed) {
    if (!changed) return done(explain_history_refusal(changed.error()));
    history_state(deadline, report);
  });
}

void AllPartitionReads::history_state(Micros deadline, Callback<HistoryState> done, bool complete) {
  auto merge = [this, done = std::move(done)](const Result<std::vector<HistoryState>>& parts) {
    if (!parts) return done(parts.error());
    done(merge_history(*parts, routes_.map().complete_from()));
  };
  ask_all(HistoryRequest(), deadline, std::move(merge), complete);
}

void AllPartitionReads::usage(const UsageRequest& asked, Callback<Usage> done) {
  if (auto bad = check_usage(asked)) return done(std::move(*bad));
  gather(asked, kCommandKeyBytesMax + kPrefixUsageBytes, merge_usage, std::move(done));
}

template <class Asked>
void AllPartitionReads::list(const Asked& asked, Callback<typename Asked::Reply> done) {
  using Page = typename Asked::Reply;
  if (auto bad = check_list_request(asked)) return done(std::move(*bad));
  const auto merge = [](std::vector<Page>&& parts, std::uint32_t limit) {
    return merge_lists(std::move(parts), limit);
  };
  gather(asked, std::is_same_v<Page, LeaseList> ? sizeof(ListedLease) : kPartBytesMax, merge,
         std::move(done));
}

template <class Asked, class Merge>
void AllPartitionReads::gather(const Asked& asked, std::size_t entry_bytes_max, Merge merge,
                               Callback<typename Asked::Reply> done) {
  using Page = typename Asked::Reply;
  const Micros deadline = ticker_.deadline_of(asked.timeout);
  const auto read = [=, this](Callback<Page> answer) {
    ask_all(asked, deadline,
            [merge, limit = std::uint32_t{asked.limit},
             answer = std::move(answer)](Result<std::vector<Page>> parts) {
              parts ? answer(merge(std::move(*parts), limit)) : answer(parts.error());
            });
  };
  const std::size_t part_bytes = std::min(asked.limit * entry_bytes_max, kPartBytesMax);
  reads_.budget(Reads::Large::kGathered)
      .run_if_large(routes_.partitions() * part_bytes, deadline, read, std::move(done));
}

void AllPartitionReads::submit(raft::GroupId group, const HistoryCommand& command, Micros deadline,
                               Callback<Answer> done) {
  Command table_command = history_command(command);
  const Intent what{.kind = Intent::Kind::kTable,
                    .command = &table_command,
                    .partition = routes_.map().partition_of_group(group)};
  if (auto refused = gate_.admit(what, Caller())) return done(std::move(*refused));
  writes_.submit(group, std::move(table_command), deadline,
                 [done = std::move(done)](Result<Answer> answer) {
                   if (answer && answer->error) return done(refusal_of(*answer));
                   done(std::move(answer));
                 });
}

void AllPartitionReads::submit_to_all(const HistoryCommand& command, Micros deadline,
                                      Callback<void> done) {
  const auto effect = std::make_shared<Committed>(Committed::kNo);
  const auto step = [=, this](std::size_t, raft::GroupId group, Callback<void> ended) {
    submit(group, command, deadline,
           [effect, ended = std::move(ended)](const Result<Answer>& answer) {
             if (answer) *effect = Committed::kPartial;
             if (*effect == Committed::kNo && answer.error().committed == Committed::kUnknown)
               *effect = Committed::kUnknown;
             answer ? ended({}) : ended(answer.error());
           });
  };
  auto conclude = [effect, done = std::move(done)](const Result<void>& outcome) {
    if (outcome || *effect == Committed::kNo) return done(outcome);
    Error failure = outcome.error();
    failure.committed = *effect;
    failure.detail += "; some partitions may have the new settings, so repeat the request";
    done(std::move(failure));
  };
  visit_partitions(routes_.map(), &PartitionMap::groups, step, std::move(conclude),
                   {.awaits_all = true});
}

template <class Asked>
void AllPartitionReads::ask_all(const Asked& asked, Micros deadline,
                                Callback<std::vector<typename Asked::Reply>> done, bool complete) {
  using Part = typename Asked::Reply;
  const auto ask = [=, this](std::size_t, raft::GroupId group, Callback<Part> answered) {
    const std::uint32_t epoch = complete ? last_handover(routes_.map(), group).epoch : 0;
    const auto here = [=, this](const Asked& same, Callback<Part> answer) {
      read_here(group, same, deadline, std::move(answer));
    };
    reads_.ask_partition({.group = group, .deadline = deadline, .epoch = epoch}, asked, here,
                         std::move(answered));
  };
  gather_partitions<Part>(routes_.map(), &PartitionMap::groups, ask, std::move(done));
}

void AllPartitionReads::read_here(raft::GroupId group, const HistoryRequest& /*asked*/,
                                  Micros deadline, Callback<HistoryState> done) {
  read_fresh<HistoryState>(
      group, deadline,
      [group](const Engine& engine, const std::atomic<bool>&) { return engine.history(group); },
      std::move(done));
}

void AllPartitionReads::read_here(raft::GroupId group, const UsageRequest& asked, Micros deadline,
                                  Callback<Usage> done) {
  if (auto bad = check_usage(asked)) return done(std::move(*bad));
  reads_.usage(group, asked, deadline, std::move(done));
}

template <class Asked>
void AllPartitionReads::read_here(raft::GroupId group, const Asked& list, Micros deadline,
                                  Callback<typename Asked::Reply> done) {
  if (auto bad = check_list_request(list)) return done(std::move(*bad));
  read_fresh<typename Asked::Reply>(
      group, deadline,
      [group, list](const Engine& engine, const std::atomic<bool>&) {
        return engine.leases().list(group, list);
      },
      std::move(done));
}

template <class T>
void AllPartitionReads::read_fresh(raft::GroupId group, Micros deadline, Read<T> read,
                                   Callback<T> done, bool linearizable) {
  auto fresh = [this, deadline, read = std::move(read),
                done = std::move(done)](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    if (tasks_ >= kReadingsMax) return done(overloaded("too many reads wait for the disk"));
    const auto ended = std::make_shared<std::atomic<bool>>();  // Setting it makes the read stop.
    const auto result = std::make_shared<boost::system::result<T>>(T());
    const auto answer = [ended, result, done](const Result<void>& waited) {
      *ended = true;
      if (!waited) return done(waited.error());
      *result ? done(std::move(**result)) : done(engine_error(result->error()));
    };
    ++tasks_;
    runtime_.run(
        Worker::kRead,
        [engine = data_.shared_engine(), read, ended, result] {
          if (!*ended) *result = read(*engine, *ended);
        },
        [this, id = readings_.add(deadline, {answer})] {
          --tasks_;
          readings_.answer(id, Result<void>());
        });
  };
  if (!linearizable) return fresh(std::nullopt);
  reads_.await(group, Freshness(), deadline, std::move(fresh));
}

template void AllPartitionReads::read_fresh(raft::GroupId, Micros, Read<ConfigState>,
                                            Callback<ConfigState>, bool);
template void AllPartitionReads::read_fresh(raft::GroupId, Micros, Read<ReshardPlan>,
                                            Callback<ReshardPlan>, bool);
template void AllPartitionReads::list(const LeaseListRequest&, Callback<LeaseList>);
template void AllPartitionReads::list(const LockListRequest&, Callback<LockList>);
template void AllPartitionReads::read_here(raft::GroupId, const LeaseListRequest&, Micros,
                                           Callback<LeaseList>);
template void AllPartitionReads::read_here(raft::GroupId, const LockListRequest&, Micros,
                                           Callback<LockList>);

}  // namespace cairn::kv
