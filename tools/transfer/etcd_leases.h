// The cluster's copies of etcd's leases. Their owners still renew the originals, so a thread here
// renews the copies. A copy has its original's id wherever the cluster allows that.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "kv/cluster/placement/partition_map.h"
#include "tools/transfer/etcd_client.h"
#include "wal/port/mutex.h"

namespace cairn::tools::transfer {

/// Its functions are for one thread.
class LeaseCopies {
 public:
  LeaseCopies(EtcdClient& source, Session& session);

  /// Returns the id of the copy of the record's lease, and grants it if need be.
  [[nodiscard]] std::uint64_t copy_for(const Record& record);
  /// Copies the source's new leases, and notes at which revision others were found to have ended.
  /// With a prefix only copy_for() copies, since the other leases may be anybody's.
  void compare_with_source();
  /// Revokes the copies that no change after this revision of the source can name.
  void revoke_ended(std::int64_t applied);
  /// Says whether a copy has expired since the last call, and has taken its keys along.
  [[nodiscard]] bool take_loss();
  /// Forgets all copies. The cluster keeps them.
  void forget();
  /// Gives each copy its whole ttl from now.
  void renew_all();
  [[nodiscard]] std::size_t count();

 private:
  using Clock = std::chrono::steady_clock;
  /// The source's id and a partition, so that each copy lies in the partition of its keys.
  using Name = std::pair<std::uint64_t, std::uint32_t>;
  struct Copy {
    std::uint64_t id = 0;
    std::chrono::milliseconds ttl{0};
    Clock::time_point renewed{};
    std::int64_t ended_by = 0;  // a revision of the source; 0: the original lives
  };

  [[nodiscard]] std::set<std::uint64_t> list_originals();
  /// `near` is one of the lease's keys, or empty.
  std::uint64_t grant(const Name& name, const std::string& near);
  /// Returns false if the cluster does not let a client choose the id.
  bool grant_with_id(Copy& copy, bool original_lives);
  void stop_keeping_ids();
  void renew(Session& session, bool all, const std::stop_token& stop);
  void keep_renewing(const SessionOptions& options, const std::stop_token& stop);

  EtcdClient& source_;
  Session& session_;
  const kv::PartitionMap partitions_;
  bool keeps_ids_ = true;
  port::Mutex mutex_;
  std::map<Name, Copy> copies_ CAIRN_GUARDED_BY(mutex_);
  bool lost_one_ CAIRN_GUARDED_BY(mutex_) = false;
  std::jthread renewer_;  // It ends before all that it uses.
};

}  // namespace cairn::tools::transfer
