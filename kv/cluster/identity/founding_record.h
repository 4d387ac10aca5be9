// The founding record: what makes a cluster this cluster. Its byte form and its id.
#pragma once

#include <boost/system/result.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/command.h"
#include "net/wire/wire.h"

namespace cairn::kv {

inline constexpr std::size_t kFoundersMax = 256;
inline constexpr std::size_t kFounderAddressBytesMax = kNodeAddressBytesMax;

/// A hash of the founders' ids, addresses and incarnations and of the parameters, whatever
/// record.cluster_id says; never 0.
[[nodiscard]] std::uint64_t compute_cluster_id(const net::FoundingRecord& record);

/// A whole record: everything in range, founders sorted and distinct with their incarnations known,
/// and the id that belongs to them.
[[nodiscard]] bool valid_founding_record(const net::FoundingRecord& record);

/// Epoch 1: all founders are active, their incarnations met, in generation 0.
[[nodiscard]] ClusterRecord first_cluster_record(const net::FoundingRecord& record);
/// And back: the first record says all that the founding one did. cluster_id 0: `record` is a later
/// one.
[[nodiscard]] net::FoundingRecord founding_of(const ClusterRecord& record);

/// Of the cluster as which the nodes of `record` go on without those that were given up (kvctl
/// recover). `record` is the next one of the cluster that was, and has its id. The incarnations in
/// it are made of that id, the epoch and the directories': so the new cluster's id is one that no
/// cluster had before.
[[nodiscard]] net::FoundingRecord founding_after(const ClusterRecord& record);

/// The clusters that this one has taken the place of, oldest first: u64 each. As the metadata group
/// keeps them; decoding is total.
[[nodiscard]] std::string encode_predecessors(const std::vector<std::uint64_t>& clusters);
[[nodiscard]] std::vector<std::uint64_t> decode_predecessors(std::string_view bytes);

/// The founder with this id, or null.
[[nodiscard]] const net::Founder* find_founder(const net::FoundingRecord& record,
                                               std::uint64_t node);

/// Little-endian: u16 format version (1), u64 cluster id, u32 partitions, u32 replicas, u32 hash
/// id, u64 hash seed, u16 founders, and for each one u64 node, u64 incarnation, u16 length,
/// address. Throws std::logic_error for a record that is not valid.
[[nodiscard]] std::string encode_founding_record(const net::FoundingRecord& record);

/// Total; gives valid records only.
[[nodiscard]] boost::system::result<net::FoundingRecord> decode_founding_record(
    std::string_view bytes);

}  // namespace cairn::kv
