// Applies the events of a watch on the imported keys of etcd to the cluster.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "tools/transfer/etcd_client.h"
#include "tools/transfer/etcd_leases.h"

namespace cairn::tools::transfer {

/// After any exception the next call resumes behind the last revision that was applied whole.
class ChangeFeed {
 public:
  /// The source's keys as of a revision.
  struct State {
    std::int64_t revision = 0;
    KeysDigest keys{};
  };

  /// `source_cluster` is the source's id, and `applied` is what the cluster has.
  ChangeFeed(const EtcdAccess& access, std::uint64_t source_cluster, Session& session,
             const StagingOptions& naming, LeaseCopies& leases, const State& applied)
      : source_(access),
        timeout_(access.timeout),
        session_(session),
        naming_(naming),
        leases_(leases),
        applied_(applied) {
    source_.expect_cluster(source_cluster);
  }

  /// Applies changes for about `time`, or until the revision `wanted` is applied if that is ahead.
  /// The source is known to have reached `wanted`.
  void apply_for(std::chrono::milliseconds time, std::int64_t wanted);

  /// Says whether only a read can show that the revisions up to the present changed none of the
  /// keys.
  [[nodiscard]] bool is_blind_to_progress() const {
    return source_.has_prefix() && !trusts_progress_;
  }
  /// The source has the same keys at this revision as at applied().
  void skip_to(std::int64_t revision);

  [[nodiscard]] std::int64_t applied() const { return applied_.revision; }
  [[nodiscard]] const KeysDigest& applied_keys() const { return applied_.keys; }
  /// Returns the newest revision of which anything may have been written.
  [[nodiscard]] std::int64_t newest() const { return std::max(newest_, applied()); }
  [[nodiscard]] std::uint64_t events() const { return events_; }

 private:
  using Clock = std::chrono::steady_clock;

  void open_watch();
  void receive_until(Clock::time_point end, std::int64_t wanted);
  void take(wire::WatchResponse&& response);
  void add(wire::Event&& event);
  void write_batch();
  void is_whole_upto(std::int64_t revision);

  EtcdClient source_;  // A connection of its own, so that a slow cluster slows the watch down.
  const std::chrono::milliseconds timeout_;
  Session& session_;
  Staging naming_;
  LeaseCopies& leases_;
  std::shared_ptr<grpc::Call> watch_;
  bool trusts_progress_ = false;
  Clock::time_point heard_{};  // when the watch last spoke, or owed nothing
  State applied_;
  State whole_;    // All events up to here are applied or in the batch.
  State reading_;  // after the last event
  std::int64_t newest_ = 0;
  std::map<std::string, Change> batch_;  // the last change of each key
  std::size_t batch_bytes_ = 0;
  std::uint64_t events_ = 0;
};

}  // namespace cairn::tools::transfer
