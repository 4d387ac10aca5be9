#include "kv/cluster/identity/founding_record.h"

#include <algorithm>
#include <limits>
#include <stdexcept>

#include "kv/cluster/placement/hash.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint16_t kFormatVersion = 1;
constexpr std::uint64_t kNodeIdMax = std::numeric_limits<std::uint32_t>::max();

bool founders_fit(const std::vector<net::Founder>& founders) {
  if (founders.empty() || founders.size() > kFoundersMax) return false;
  std::uint64_t before = 0;
  for (const net::Founder& founder : founders) {
    if (founder.node <= before || founder.node > kNodeIdMax || founder.incarnation == 0 ||
        founder.address.size() > kFounderAddressBytesMax) {
      return false;
    }
    before = founder.node;
  }
  return true;
}

}  // namespace

void plain_fields(auto& f, OfType<net::Founder> auto& x) {
  f(x.node, x.incarnation, counted<std::uint16_t>(x.address));
}

/// All that the cluster id stands for, and so not the id itself.
void plain_fields(auto& f, OfType<net::FoundingRecord> auto& x) {
  f(x.partitions, x.replicas, x.hash_id, x.hash_seed, counted<std::uint16_t>(x.founders));
}

std::uint64_t compute_cluster_id(const net::FoundingRecord& record) {
  const std::uint64_t id = hash_bytes(to_plain_form(record), {});
  return id == 0 ? 1 : id;
}

bool valid_founding_record(const net::FoundingRecord& record) {
  return record.partitions > 0 && record.partitions <= kPartitionsMax && record.replicas > 0 &&
         record.replicas <= kReplicasMax && record.hash_id == kHashXxh3 &&
         founders_fit(record.founders) && record.cluster_id == compute_cluster_id(record);
}

ClusterRecord first_cluster_record(const net::FoundingRecord& record) {
  ClusterRecord first;
  first.epoch = 1;
  first.cluster_id = record.cluster_id;
  first.hash = {record.hash_id, record.hash_seed};
  first.replicas = record.replicas;
  for (const net::Founder& founder : record.founders)
    first.nodes.push_back({founder.node, 0, founder.incarnation, founder.address,
                           ClusterNode::State::kActive, false});
  first.groups.resize(record.partitions + 1);
  place_groups(first);
  return first;
}

net::FoundingRecord founding_of(const ClusterRecord& record) {
  net::FoundingRecord founding;
  founding.cluster_id = record.cluster_id;
  founding.partitions = record.partitions();
  founding.replicas = record.replicas;
  founding.hash_id = record.hash.id;
  founding.hash_seed = record.hash.seed;
  for (const ClusterNode& node : record.nodes)
    founding.founders.push_back({node.id, node.peer, node.incarnation});
  return valid_founding_record(founding) ? founding : net::FoundingRecord();
}

net::FoundingRecord founding_after(const ClusterRecord& record) {
  net::FoundingRecord founding;
  founding.partitions = record.partitions();
  founding.replicas = record.replicas;
  founding.hash_id = record.hash.id;
  founding.hash_seed = record.hash.seed;
  for (const ClusterNode& node : record.nodes) {
    if (founding.founders.size() == net::kFoundersMax) break;  // the others count as added later
    std::string seed = "recovered";
    append_le(seed, record.cluster_id);
    append_le(seed, record.epoch);
    append_le(seed, node.incarnation);
    founding.founders.push_back(
        {node.id, node.peer, std::max<std::uint64_t>(hash_bytes(seed, {}), 1)});
  }
  founding.cluster_id = compute_cluster_id(founding);
  return founding;
}

std::string encode_predecessors(const std::vector<std::uint64_t>& clusters) {
  std::string bytes;
  for (const std::uint64_t cluster : clusters) append_le(bytes, cluster);
  return bytes;
}

std::vector<std::uint64_t> decode_predecessors(std::string_view bytes) {
  ByteReader in(bytes);
  std::vector<std::uint64_t> clusters(bytes.size() / sizeof(std::uint64_t));
  for (std::uint64_t& cluster : clusters) cluster = in.le<std::uint64_t>();
  return clusters;
}

const net::Founder* find_founder(const net::FoundingRecord& record, std::uint64_t node) {
  const auto at = std::find_if(record.founders.begin(), record.founders.end(),
                               [&](const net::Founder& f) { return f.node == node; });
  return at == record.founders.end() ? nullptr : &*at;
}

std::string encode_founding_record(const net::FoundingRecord& record) {
  if (!valid_founding_record(record)) {
    throw std::logic_error("encode_founding_record: not a valid record");
  }
  return to_plain_form(kFormatVersion, record.cluster_id, record);
}

boost::system::result<net::FoundingRecord> decode_founding_record(std::string_view bytes) {
  ByteReader in(bytes);
  const auto version = in.le<std::uint16_t>();
  if (in.ok() && version > kFormatVersion) return CommandError::kNewerVersion;
  if (version != kFormatVersion) return CommandError::kMalformed;
  net::FoundingRecord record;
  if (!read_plain_form(in.rest(), record.cluster_id, record) || !valid_founding_record(record))
    return CommandError::kMalformed;
  return record;
}

}  // namespace cairn::kv
