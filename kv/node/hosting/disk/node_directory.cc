#include "kv/node/hosting/disk/node_directory.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/markers.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/placement/hash.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/member/seams.h"
#include "wal/memory_file_system.h"
#include "wal/segment.h"

namespace cairn::kv {
namespace {

constexpr const char* kStopped = " stopped";

/// The text names the cluster, so that it says nothing of a later store in the same directory.
std::string origin_text(const net::FoundingRecord& founding, const char* state) {
  return std::to_string(founding.cluster_id) + state;
}

struct DirectoryState {
  bool in_place = true;
  std::optional<wal::LiveSegment> lost;  // the newest segment that is gone or too short
};

DirectoryState look_at_directory(wal::FileSystem& files, const std::string& dir,
                                 const wal::FileLock& lock,
                                 const std::vector<wal::LiveSegment>& segments) {
  DirectoryState state;
  for (const wal::LiveSegment& segment : segments)
    if (wal::is_file_lost(files, segment.path, segment.file_bytes)) state.lost = segment;
  const bool is_emptied = state.lost && wal::is_file_lost(files, dir + "/identity");
  state.in_place = !is_emptied && lock.in_place();
  return state;
}

}  // namespace

Result<void> NodeDirectory::lock() {
  const NodeSeams& seams = runtime_.seams();
  const std::string& dir = runtime_.options().data_dir;
  if (const auto made = seams.files->create_directories(dir); !made)
    return Error(Errc::kIo, dir + ": " + made.error().message());
  auto lock = seams.files->lock(dir + "/LOCK");
  if (!lock) {
    if (lock.error() == boost::system::errc::resource_unavailable_try_again)
      return Error(Errc::kLocked, dir + " is open in another process or store");
    return Error(Errc::kIo, dir + "/LOCK: " + lock.error().message());
  }
  lock_ = std::move(*lock);
  const auto aside = set_aside_if_marked(*seams.files, dir);
  if (!aside) return aside.error();
  if (!aside->empty())
    runtime_.log(LogLine::Level::kWarning, "its data of an earlier life were moved to " + *aside);
  count_quarantines();
  return {};
}

std::optional<wal::LiveSegment> NodeDirectory::lost_segment(const wal::Wal& log) const {
  const DirectoryState state = look_at_directory(
      *runtime_.seams().files, runtime_.options().data_dir, *lock_, log.live_segments());
  return state.in_place ? state.lost : std::nullopt;
}

void NodeDirectory::check_in_place(const wal::Wal& log, LogLost log_lost) {
  const auto found = std::make_shared<DirectoryState>();
  runtime_.run(
      Worker::kLog,
      [lock = lock_, found, files = runtime_.seams().files, dir = runtime_.options().data_dir,
       segments = log.live_segments()] {
        *found = look_at_directory(*files, dir, *lock, segments);
      },
      [this, found, &log, log_lost = std::move(log_lost)] {
        if (!found->in_place)
          return life_.mark_faulted(
              runtime_.options().data_dir +
                  ": the directory was removed, moved or replaced while this node ran on it",
              Errc::kIo);
        const std::optional<wal::LiveSegment>& lost = found->lost;
        // The log itself may have given the segment up meanwhile.
        if (lost && life_.running() && log.live_segments().front().sequence <= lost->sequence)
          log_lost(*lost);
      });
}

Result<void> NodeDirectory::open_identity() {
  const NodeSeams& seams = runtime_.seams();
  auto opened =
      Identity::open(*seams.files, runtime_.options().data_dir, runtime_.self(), seams.random);
  if (!opened) return opened.error();
  identity_ = std::make_shared<Identity>(std::move(*opened));
  // Treat the first boot as known to the peers, so that the node can tell it from later boots.
  const bool has_peers = !runtime_.options().peer.empty() || !identity_->peers().empty();
  is_boot_announced_ = !has_peers || identity_->boot() == 1;
  if (!is_boot_announced_) identity_->mark_unannounced();
  return {};
}

Result<void> NodeDirectory::open_stand_in() {
  stand_in_files_ = std::make_unique<wal::MemoryFileSystem>();
  auto made =
      Identity::open(*stand_in_files_, "stand-in", runtime_.self(), runtime_.seams().random);
  if (!made) return made.error();
  identity_ = std::make_shared<Identity>(std::move(*made));
  return {};
}

void NodeDirectory::announce_boot(std::function<void()> then) {
  constexpr std::size_t kWaitingHellosMax = 1024;
  if (is_boot_announced_) return then();
  if (awaiting_announcement_.size() == kWaitingHellosMax) return;
  awaiting_announcement_.push_back(std::move(then));
  if (awaiting_announcement_.size() > 1) return;
  const auto removed = std::make_shared<Result<void>>();
  runtime_.run(
      Worker::kLog,
      [removed, files = runtime_.seams().files, dir = runtime_.options().data_dir] {
        *removed = remove_marker(*files, dir, Marker::kUnannouncedBoot);
      },
      [this, removed] {
        const auto waiting = std::exchange(awaiting_announcement_, {});
        if (!*removed)
          return runtime_.log(LogLine::Level::kError,
                              "it cannot contact its peers: " + removed->error().detail);
        is_boot_announced_ = true;
        for (const auto& go_on : waiting) go_on();
      });
}

net::FoundingRecord NodeDirectory::lone_record() const {
  const Options& options = runtime_.options();
  net::FoundingRecord record;
  record.partitions = std::max<std::uint32_t>(options.partitions, 1);
  record.replicas = options.replicas;  // takes effect once there are that many nodes
  record.hash_id = kHashXxh3;
  record.founders = {{runtime_.self(), options.peer, identity().incarnation()}};
  record.cluster_id = compute_cluster_id(record);
  return record;
}

NodeDirectory::Change NodeDirectory::founding(net::FoundingRecord record) {
  if (record.founders.size() == 1) origin_ = Origin::kEmptyDirectory;
  return [record = std::move(record), files = runtime_.seams().files,
          dir = runtime_.options().data_dir](Identity& identity) {
    if (record.founders.size() > 1) return identity.record_founding(record);
    Result<void> done = write_marker(*files, dir, Marker::kFoundedAlone, origin_text(record, ""));
    // A sole founder's peers must be its past members, and not nodes that it has met before.
    while (done && !identity.peers().empty())
      done = identity.forget_peer(identity.peers().begin()->first);
    return done ? identity.record_founding(record) : done;
  };
}

Result<Origin> NodeDirectory::read_origin() {
  const auto noted =
      read_marker(*runtime_.seams().files, runtime_.options().data_dir, Marker::kFoundedAlone);
  if (!noted && noted.error().code != Errc::kCorrupt) return noted.error();
  if (noted && *noted == origin_text(identity_->founding(), "")) origin_ = Origin::kEmptyDirectory;
  if (noted && *noted == origin_text(identity_->founding(), kStopped)) origin_ = Origin::kStopped;
  return origin_;
}

NodeDirectory::Change NodeDirectory::noting_stop() const {
  return [files = runtime_.seams().files, dir = runtime_.options().data_dir](Identity& identity) {
    return write_marker(*files, dir, Marker::kFoundedAlone,
                        origin_text(identity.founding(), kStopped));
  };
}

void NodeDirectory::change_identity(Change work, Callback<void> done) {
  changes_.push_back({std::move(work), std::move(done)});
  if (changes_.size() == 1) begin_change();
}

void NodeDirectory::note_level(FeatureLevel level) {
  if (!life_.running() || !identity_->lacks_level(level) || std::exchange(noting_level_, true))
    return;
  change_identity([level](Identity& identity) { return identity.record_level(level); },
                  [this](const Result<void>&) { noting_level_ = false; });
}

void NodeDirectory::count_quarantines() {
  quarantined_ = quarantines(*runtime_.seams().files, runtime_.options().data_dir);
}

void NodeDirectory::begin_change() {
  auto copy = std::make_shared<Identity>(*identity_);
  auto finish = runtime_.back_home([this, copy](const Result<void>& result) {
    if (!life_.stopped()) finish_change(copy, result);
  });
  runtime_.seams().log->post([copy, finish, work = changes_.front().work] { finish(work(*copy)); });
}

void NodeDirectory::finish_change(std::shared_ptr<Identity> changed, const Result<void>& result) {
  identity_ = std::move(changed);
  const auto done = std::move(changes_.front().done);
  changes_.pop_front();
  if (!changes_.empty()) begin_change();
  done(result);
  // Fault the node: if the identity cannot be updated, a restarted peer would be refused for ever.
  if (!result && result.error().code == Errc::kIo)
    life_.mark_faulted("this node's identity could not be written: " + result.error().detail);
}

}  // namespace cairn::kv
