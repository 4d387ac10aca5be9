#include "kv/cluster/identity/identity.h"

#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/markers.h"
#include "kv/cluster/identity/sealed_file.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr SealedFileKind kIdentityFile{
    .name = "identity", .number = 1, .version = 3, .payload_bytes_max = 1u << 20};
/// An identity that names no level keeps this version, so that the releases can still open it.
constexpr std::uint16_t kIdentityVersionWithoutLevel = 2;
constexpr SealedFileKind kPeersFile{
    .name = "peers", .number = 2, .version = 1, .payload_bytes_max = 1u << 20};

constexpr SealedFileKind kClusterFile{
    .name = "cluster", .number = 3, .version = 1, .payload_bytes_max = kClusterRecordBytesMax + 16};

constexpr const char* kLogFolder = "wal";

constexpr std::size_t kPeerBytes = 32;

std::uint64_t drawn(const Random64& random) {
  const std::uint64_t value = random();
  return value == 0 ? 1 : value;  // 0 means "none" on the wire
}

bool boots_fit(const std::vector<net::BootNonce>& boots) {
  if (boots.empty() || boots.size() > kBootsKept) return false;
  for (std::size_t i = 0; i < boots.size(); ++i) {
    if (boots[i].boot != boots[0].boot + i || boots[i].boot == 0 || boots[i].nonce == 0) {
      return false;
    }
  }
  return true;
}

/// Makes the directory and the names of it and its parents durable: else a power cut could take the
/// whole directory away, and with it the memory of having voted.
Result<void> make_directory(wal::FileSystem& files, const std::string& dir) {
  const auto failed = [&](const boost::system::error_code& why) {
    return Error(Errc::kIo, dir + ": " + why.message());
  };
  if (const auto made = files.create_directories(dir); !made) return failed(made.error());
  for (std::size_t end = dir.size(); end != std::string::npos;) {
    end = end == 0 ? std::string::npos : dir.rfind('/', end - 1);
    std::string parent = ".";
    if (end != std::string::npos) parent = end == 0 ? "/" : dir.substr(0, end);
    const auto synced = files.sync_directory(parent);
    // Where we may not look we cannot have made anything.
    if (!synced && synced.error() != boost::system::errc::permission_denied) {
      return failed(synced.error());
    }
    if (end == 0) break;
  }
  return {};
}

}  // namespace

void plain_fields(auto& f, OfType<net::BootNonce> auto& x) {
  f(x.boot, x.nonce);
}

Result<Identity> Identity::open(wal::FileSystem& files, const std::string& dir, std::uint64_t node,
                                const Random64& random) {
  Identity identity(files, dir, node);
  bool fresh = false;
  if (auto done = identity.load(fresh); !done) return done.error();
  if (identity.founded() && identity.cluster_.epoch != 0 &&
      identity.cluster_.cluster_id != identity.founding_.cluster_id)
    return Error(Errc::kForeign, dir + "/cluster is of another cluster than " + dir +
                                     "/identity: if kvctl recover was cut off here, run it again");
  if (fresh) {
    if (auto done = make_directory(files, dir); !done) return done.error();
    identity.incarnation_ = drawn(random);
  }
  std::vector<net::BootNonce> boots = identity.boots_;
  // No peer knows an unannounced boot, so its number is free. Its nonce is not: a copy of the
  // directory may have gone on with it.
  if (!fresh && identity.is_unannounced())
    boots.back().nonce = drawn(random);
  else
    boots.push_back({.boot = fresh ? 1 : boots.back().boot + 1, .nonce = drawn(random)});
  if (boots.size() > kBootsKept) boots.erase(boots.begin());
  if (auto done = identity.write_identity(identity.founding_, boots, identity.has_log_); !done)
    return done.error();
  return identity;
}

std::string Identity::boot_name() const {
  return std::to_string(incarnation_) + " " + std::to_string(boot());
}

/// Version 0.5.0 names the boot by its nonce.
bool Identity::is_unannounced() const {
  const auto marked = read_marker(*files_, dir_, Marker::kUnannouncedBoot);
  return marked && (*marked == boot_name() || *marked == std::to_string(nonce()));
}

void Identity::mark_unannounced() const {
  const auto marked = read_marker(*files_, dir_, Marker::kUnannouncedBoot);
  if (marked && *marked == boot_name()) return;
  (void)write_marker(*files_, dir_, Marker::kUnannouncedBoot, boot_name());
}

Result<Identity> Identity::look(wal::FileSystem& files, const std::string& dir) {
  Identity identity(files, dir, 0);
  bool fresh = false;
  if (auto done = identity.load(fresh); !done) return done.error();
  if (fresh) return Error(Errc::kForeign, "identity: there is none: not a data directory");
  return identity;
}

Identity::Remains Identity::remains(wal::FileSystem& files, const std::string& dir) {
  Remains left;
  Identity was(files, dir, 0);
  std::uint64_t node = 0;
  const auto identity = read_sealed(files, dir, kIdentityFile);
  if (identity && identity->has_value() && was.read_identity(**identity, node))
    left.founding = was.founding_;
  const auto cluster = read_sealed(files, dir, kClusterFile);
  if (cluster && cluster->has_value()) {
    ByteReader in(**cluster);
    (void)in.le<std::uint64_t>();  // the incarnation
    (void)in.le<std::uint32_t>();  // the generation
    if (auto record = decode_cluster_record(in.sized())) left.record = std::move(*record);
  }
  for (const char* folder : {kLogFolder, "engine"}) {
    const auto there = files.exists(dir + "/" + folder);
    left.has_data = left.has_data || !there || *there;
  }
  return left;
}

Result<Identity> Identity::restore(wal::FileSystem& files, const std::string& dir,
                                   std::uint64_t node, const PeerTriple& as,
                                   const net::FoundingRecord& founding,
                                   const ClusterRecord& record) {
  Identity identity(files, dir, node);
  identity.incarnation_ = as.incarnation;
  if (auto done = make_directory(files, dir); !done) return done.error();
  if (auto done = identity.write_cluster(record, record.node(node)->generation); !done)
    return done.error();
  const std::vector<net::BootNonce> boots{{.boot = as.boot, .nonce = as.nonce}};
  if (auto done = identity.write_identity(founding, boots, true); !done) return done.error();
  return identity;
}

Result<void> Identity::load(bool& fresh) {
  const auto is_unfinished = files_->exists(dir_ + "/" + kUnfinishedRestore);
  if (!is_unfinished) return Error(Errc::kIo, dir_ + ": " + is_unfinished.error().message());
  if (*is_unfinished)
    return Error(Errc::kForeign, dir_ + " holds an unfinished restore: run the restore again");
  const auto identity = read_sealed(*files_, dir_, kIdentityFile);
  if (!identity) return identity.error();
  const auto peers = read_sealed(*files_, dir_, kPeersFile);
  if (!peers) return peers.error();
  const auto cluster = read_sealed(*files_, dir_, kClusterFile);
  if (!cluster) return cluster.error();
  fresh = !identity->has_value();
  if (fresh) return none_beside();
  std::uint64_t node = 0;
  if (!read_identity(**identity, node)) return Error(Errc::kCorrupt, "identity: bad content");
  if (level_ > kNewestLevel) {
    return Error(Errc::kNewerFormat, "identity: the directory is at feature level " +
                                         std::to_string(level_) + ": run a newer version");
  }
  if (node_ == 0) node_ = node;  // whoever it is
  if (node != node_) {
    return Error(Errc::kForeign, "identity: the directory belongs to node " + std::to_string(node) +
                                     ", not to node " + std::to_string(node_));
  }
  if (peers->has_value() && !read_peers(**peers)) {
    return Error(Errc::kCorrupt, "peers: bad content");
  }
  // Without the founding that follows it, a join was cut off: it begins again.
  if (cluster->has_value() && founded() && !read_cluster(**cluster)) {
    return Error(Errc::kCorrupt, "cluster: bad content");
  }
  return {};
}

/// The first start writes `identity` before anything else can be there. A database alone is what
/// an unfinished restore of version 0.7.0 or earlier has left.
Result<void> Identity::none_beside() const {
  for (const std::string_view name :
       {kPeersFile.name, kClusterFile.name, std::string_view(kLogFolder)}) {
    const std::string what(name);
    const auto there = files_->exists(dir_ + "/" + what);
    if (!there) return Error(Errc::kIo, what + ": " + there.error().message());
    if (*there) return Error(Errc::kCorrupt, "identity: missing, though " + what + " is there");
  }
  if (const auto there = files_->exists(dir_ + "/engine"); there && *there)
    return Error(Errc::kCorrupt,
                 "identity: missing, though engine is there, as after an unfinished restore");
  return {};
}

bool Identity::read_identity(std::string_view payload, std::uint64_t& node) {
  PlainReader in(payload);
  std::string record;
  std::uint8_t has_log = 0;
  in(node, incarnation_, boots_, record);
  if (!in.done()) in(has_log);  // version 1 ends before it
  if (!in.done()) in(level_);   // and version 2 before this
  has_log_ = has_log != 0;
  if (!in.done() || incarnation_ == 0 || !boots_fit(boots_)) return false;
  if (record.empty()) return true;
  auto founding = decode_founding_record(record);
  if (!founding) return false;
  founding_ = std::move(*founding);
  return true;
}

bool Identity::read_peers(std::string_view payload) {
  ByteReader in(payload);
  const auto incarnation = in.le<std::uint64_t>();
  const std::size_t count = in.count(in.le<std::uint32_t>(), kPeerBytes);
  for (std::size_t i = 0; i < count; ++i) {
    const auto node = in.le<std::uint64_t>();
    PeerTriple triple;
    triple.incarnation = in.le<std::uint64_t>();
    triple.boot = in.le<std::uint64_t>();
    triple.nonce = in.le<std::uint64_t>();
    if (triple.incarnation == 0 || !peers_.emplace(node, triple).second) return false;
  }
  // Another incarnation's memory is not ours: somebody has mixed two directories.
  return in.done() && incarnation == incarnation_ && peers_.size() <= kPeersMax;
}

bool Identity::read_cluster(std::string_view payload) {
  ByteReader in(payload);
  const auto incarnation = in.le<std::uint64_t>();
  generation_ = in.le<std::uint32_t>();
  const std::string_view bytes = in.sized();
  auto record = decode_cluster_record(bytes);
  // As with the peers: another incarnation's memory is not ours.
  if (!in.done() || incarnation != incarnation_ || !record) return false;
  cluster_ = std::move(*record);
  return true;
}

Result<void> Identity::record_cluster(const ClusterRecord& record, std::uint32_t generation) {
  if (!valid_cluster_record(record)) return Error(Errc::kBadRequest, "not a valid cluster record");
  if (!founded() || record.cluster_id != founding_.cluster_id) {
    return Error(Errc::kForeign, "the record of another cluster");
  }
  if (record.epoch <= cluster_.epoch) return {};
  return write_cluster(record, generation);
}

Result<void> Identity::correct_cluster(const ClusterRecord& record) {
  if (!valid_cluster_record(record) || !founded() || record.cluster_id != founding_.cluster_id ||
      record.epoch < cluster_.epoch)
    return Error(Errc::kBadRequest, "not this cluster's present record");
  return write_cluster(record, generation_);
}

Result<void> Identity::record_joining(const net::FoundingRecord& founding,
                                      const ClusterRecord& record, std::uint32_t generation) {
  if (!valid_founding_record(founding) || !valid_cluster_record(record) ||
      founding.cluster_id != record.cluster_id) {
    return Error(Errc::kBadRequest, "not the records of one cluster");
  }
  if (founded()) return Error(Errc::kForeign, "the directory belongs to a cluster already");
  if (auto done = write_cluster(record, generation); !done) return done;
  return write_identity(founding, boots_, has_log_);
}

/// The founding first: with it alone the directory belongs to the new cluster, and log and database
/// do not yet, so that no node starts on it.
Result<void> Identity::record_recovery(const net::FoundingRecord& founding,
                                       const ClusterRecord& record, std::uint32_t generation) {
  if (!valid_founding_record(founding) || !valid_cluster_record(record) ||
      founding.cluster_id != record.cluster_id || !founded()) {
    return Error(Errc::kBadRequest, "not the records of a recovered cluster");
  }
  // Only the old founding names the members' directories, and a repeated recovery needs them.
  if (cluster_.epoch == 0)
    if (auto done = write_cluster(first_cluster_record(founding_), generation_); !done) return done;
  if (auto done = write_identity(founding, boots_, has_log_); !done) return done;
  return write_cluster(record, generation);
}

Result<void> Identity::write_cluster(const ClusterRecord& record, std::uint32_t generation) {
  const std::string payload =
      to_plain_form(incarnation_, generation, encode_cluster_record(record));
  if (auto done = replace(kClusterFile, payload); !done) return done;
  cluster_ = record;
  generation_ = generation;
  return {};
}

Result<void> Identity::replace(const SealedFileKind& kind, std::string_view payload) {
  if (failed_) return Error(Errc::kIo, "an earlier write of the identity files failed");
  auto done = write_sealed(*files_, dir_, kind, payload);
  failed_ = !done && done.error().code != Errc::kDiskFull;
  return done;
}

Result<void> Identity::write_identity(const net::FoundingRecord& founding,
                                      const std::vector<net::BootNonce>& boots, bool has_log) {
  const std::string record =
      founding.cluster_id == 0 ? std::string() : encode_founding_record(founding);
  std::string payload = to_plain_form(node_, incarnation_, boots, record, has_log);
  SealedFileKind kind = kIdentityFile;
  if (level_ == 0)
    kind.version = kIdentityVersionWithoutLevel;
  else
    append_le(payload, level_);
  if (auto done = replace(kind, payload); !done) return done;
  founding_ = founding;
  boots_ = boots;
  has_log_ = has_log;
  return {};
}

Result<void> Identity::record_log() {
  return has_log_ ? Result<void>() : write_identity(founding_, boots_, true);
}

Result<void> Identity::record_level(FeatureLevel level) {
  if (!lacks_level(level)) return {};
  const FeatureLevel before = std::exchange(level_, level);
  auto done = write_identity(founding_, boots_, has_log_);
  if (!done) level_ = before;
  return done;
}

Result<void> Identity::write_peers(const std::map<std::uint64_t, PeerTriple>& peers) {
  std::string payload = to_plain_form(incarnation_, static_cast<std::uint32_t>(peers.size()));
  for (const auto& [node, triple] : peers)
    PlainWriter{payload}(node, triple.incarnation, triple.boot, triple.nonce);
  if (auto done = replace(kPeersFile, payload); !done) return done;
  peers_ = peers;
  return {};
}

Result<void> Identity::write_again() {
  if (cluster_.epoch != 0)
    if (auto done = write_cluster(cluster_, generation_); !done) return done;
  if (!peers_.empty())
    if (auto done = write_peers(peers_); !done) return done;
  return write_identity(founding_, boots_, has_log_);
}

Result<void> Identity::record_founding(const net::FoundingRecord& record) {
  if (!valid_founding_record(record)) {
    return Error(Errc::kBadRequest, "the bootstrap record is not valid");
  }
  if (founded()) {
    if (record == founding_) return {};
    return Error(Errc::kForeign, "the directory belongs to another cluster already");
  }
  // Until the metadata group has the record, this copy is all that a lost identity is made anew by.
  if (auto done = write_cluster(first_cluster_record(record), 0); !done) return done;
  return write_identity(record, boots_, has_log_);
}

Result<void> Identity::record_peer(std::uint64_t node, const PeerTriple& triple) {
  if (triple.incarnation == 0) return Error(Errc::kBadRequest, "a peer without an incarnation");
  const auto known = peers_.find(node);
  if (known != peers_.end() && known->second == triple) return {};
  if (known == peers_.end() && peers_.size() == kPeersMax) {
    return Error(Errc::kOverloaded, "peers: too many nodes");
  }
  auto peers = peers_;
  peers[node] = triple;
  return write_peers(peers);
}

Result<void> Identity::forget_peer(std::uint64_t node) {
  if (peers_.count(node) == 0) return {};
  auto peers = peers_;
  peers.erase(node);
  return write_peers(peers);
}

}  // namespace cairn::kv
