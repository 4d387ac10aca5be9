#include "kv/offline/addresses.h"

#include <memory>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/cluster_change.h"

namespace cairn::kv {
namespace {

struct Directory {
  std::unique_ptr<wal::FileLock> lock;
  Identity identity;
  ClusterRecord next;  // has the new addresses, and the epoch of the stored record
};

Result<Directory> look(wal::FileSystem& files, const std::string& dir,
                       const std::vector<Member>& members) {
  if (const auto there = files.exists(dir + "/identity"); there && !*there)
    return Error(Errc::kForeign, dir + " is no node's data directory");
  auto lock = files.lock(dir + "/LOCK");
  if (!lock) {
    if (lock.error() == boost::system::errc::resource_unavailable_try_again)
      return Error(Errc::kLocked, dir +
                                      " is open in another process: stop that node first, or "
                                      "leave --data-dir out to change a running cluster");
    return Error(Errc::kIo, dir + "/LOCK: " + lock.error().message());
  }
  auto identity = Identity::look(files, dir);
  if (!identity) return Error(identity.error().code, dir + ": " + identity.error().detail);
  if (!identity->founded()) return Error(Errc::kForeign, dir + " belongs to no cluster yet");
  const ClusterRecord now = identity->cluster().epoch != 0
                                ? identity->cluster()
                                : first_cluster_record(identity->founding());
  auto next = with_addresses(now, members);
  if (!next && next.error().code != Errc::kUnchanged) return next.error();
  ClusterRecord record = next ? *next : now;
  record.epoch = now.epoch;
  return Directory{std::move(*lock), std::move(*identity), std::move(record)};
}

}  // namespace

Result<std::vector<ClusterNode>> change_addresses(wal::FileSystem& files,
                                                  const std::vector<std::string>& dirs,
                                                  const std::vector<Member>& members) {
  if (dirs.empty()) return Error(Errc::kConfiguration, "name a data directory");
  std::vector<Directory> all;
  for (const std::string& dir : dirs) {
    auto one = look(files, dir, members);
    if (!one) return one.error();
    if (!all.empty() && all[0].next.cluster_id != one->next.cluster_id)
      return Error(Errc::kForeign, dir + " is of another cluster than " + dirs[0]);
    all.push_back(std::move(*one));
  }
  const ClusterRecord* newest = &all[0].next;
  for (Directory& one : all) {
    if (auto done = one.identity.correct_cluster(one.next); !done)
      return Error(done.error().code,
                   done.error().detail +
                       "; the directories named before this one have the new addresses: repeat "
                       "the command before you start a node");
    if (one.next.epoch > newest->epoch) newest = &one.next;
  }
  return newest->nodes;
}

}  // namespace cairn::kv
