#include "kv/node/hosting/members/lone_store.h"

#include <chrono>
#include <cstddef>
#include <format>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/cluster/identity/markers.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// A running peer calls at least every two seconds. The wait must leave time of the default
/// timeout, so that a first call succeeds.
constexpr Micros kListenFor = net::PeerSetOptions().ask_after + std::chrono::seconds{1};
constexpr std::size_t kWaitingCallsMax = 65'536;
constexpr const char* kListens =
    "it listens for a few seconds, in case a cluster has it as a member";

}  // namespace

LoneStore::LoneStore(Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
                     NodeDirectory& directory, PeerLinks& links, Joining& joining,
                     Suspension& suspension)
    : life_(life),
      runtime_(runtime),
      membership_(membership),
      directory_(directory),
      links_(links),
      joining_(joining),
      suspension_(suspension),
      calls_(runtime.waits(), WaitStage::kListening,
             {kWaitingCallsMax, "too many calls wait for this node to start"}, AtStall::kWaits,
             [](const Call&) {
               return no_leader(std::string("this node is starting: ") + kListens);
             }) {}

bool LoneStore::is_lone() const {
  const Identity& identity = directory_.identity();
  return identity.founding().founders.size() == 1 && identity.cluster().nodes.size() <= 1 &&
         identity.peers().empty();
}

Result<void> LoneStore::open() {
  const Options& options = runtime_.options();
  if (options.peer.empty() || runtime_.seams().transport == nullptr) return {};
  if (!directory_.identity().founded()) {
    opens_later_ = options.cluster.empty() && !joining_.returns();
  } else if (is_lone()) {
    const Result<Origin> origin = directory_.read_origin();
    if (!origin) return origin.error();
    opens_later_ = *origin == Origin::kStopped;
    for (const Member& listed : options.cluster)
      if (listed.id != runtime_.self()) unanswered_.insert(listed.id);
  }
  life_.set_listening(opens_later_ || !unanswered_.empty());
  return {};
}

/// The listed nodes are not in the cluster record, so PeerLinks drops them again after its grace.
void LoneStore::start() {
  if (!life_.listens()) return;
  for (const Member& listed : runtime_.options().cluster)
    if (unanswered_.contains(listed.id)) links_.add(listed.id, listed.peer);
  if (life_.running()) links_.follow_record();
  runtime_.after(kListenFor, [this] { begin_serving(); });
}

void LoneStore::heard(const net::Hello& hello) {
  const Identity& identity = directory_.identity();
  const std::uint64_t theirs = hello.founding.cluster_id;
  if (!counts_receiver(hello) || suspension_.active()) return answered(hello.node);
  if (!identity.founded()) {
    joining_.called_by(hello);
    return stop_listening();
  }
  if (theirs != identity.founding().cluster_id) return claimed(hello.node, theirs);
  // Only the cluster's sole member can have changed its record, and it has met each node it added.
  const ClusterRecord& record = membership_.record();
  if (record.nodes.size() == 1 && record.nodes[0].id == runtime_.self() &&
      (is_lone() || hello.record_epoch > record.epoch))
    suspension_.rolled_back(
        std::format("its directory is a copy from before node {} joined", hello.node));
}

void LoneStore::refused(NodeNumber peer, const net::PeerRefusal& refusal) {
  using enum net::HelloReply::Verdict;
  if (refusal.stranger || refusal.verdict == kUnknownNode) return answered(peer);
  if (refusal.verdict == kForeignCluster && refusal.cluster_id != 0)
    claimed(peer, refusal.cluster_id);
}

void LoneStore::claimed(NodeNumber by, std::uint64_t cluster) {
  if (!is_lone() || directory_.origin() == Origin::kElsewhere) return answered(by);
  if (!stopped_.empty() || (!life_.works() && !life_.listens())) return;
  const std::string& dir = runtime_.options().data_dir;
  stopped_ = std::format(
      "node {0} counts this node as a member of cluster {1}, but {2} holds cluster {3}, which this "
      "node has bootstrapped alone, so it serves nothing. To rejoin cluster {1}, start this node "
      "with an empty directory; kvctl export '' --data-dir {2} saves its keys first. To keep "
      "this store, start it with another --peer and without --cluster, or restart it after kvctl "
      "member remove {4} in cluster {1}",
      by, cluster_text(cluster), dir, cluster_text(directory_.identity().founding().cluster_id),
      runtime_.self());
  if (life_.running()) return suspension_.stop_and_reopen(stopped_, directory_.noting_stop());
  life_.displace(stopped_);
  runtime_.log(LogLine::Level::kError, stopped_);
  stop_listening();
}

void LoneStore::answered(NodeNumber peer) {
  // A store that was stopped before may have been called by a node that it does not list.
  if (unanswered_.erase(peer) != 0 && unanswered_.empty() && !opens_later_) begin_serving();
}

void LoneStore::begin_serving() {
  if (!life_.listens() || life_.stop_requested()) return;
  if (!opens_later_) return stop_listening();
  joining_.found_alone([this] { stop_listening(); });
}

void LoneStore::stop_listening() {
  life_.set_listening(false);
  calls_.answer_each([](const auto&) { return true; }, Result<void>());
}

void LoneStore::await(Micros deadline, Callback<void> done) {
  calls_.add(deadline, {std::move(done)});
}

std::string LoneStore::reason() const {
  if (life_.withdrawn()) return {};
  return life_.listens() ? kListens : stopped_;
}

std::optional<NodeWarning> LoneStore::missing_list_warning() const {
  if (!runtime_.options().cluster.empty() || membership_.record().nodes.size() < 2 ||
      membership_.removed())
    return std::nullopt;
  return NodeWarning{
      "it has no --cluster: if it loses its directory while no peer reaches it, it starts a second "
      "store. List the members there"};
}

}  // namespace cairn::kv
