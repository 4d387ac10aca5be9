#include "kv/offline/recover/lost_identity.h"

#include <algorithm>
#include <functional>

#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/placement/hash.h"
#include "wal/record_codec.h"
#include "wal/segment.h"

namespace cairn::kv {

std::optional<LogOwner> owner_of_log(wal::FileSystem& files, const std::string& dir) {
  auto names = files.list(dir + "/wal");
  if (!names) return std::nullopt;
  std::sort(names->begin(), names->end(), std::greater<>());  // the newest says whose it is
  for (const std::string& name : *names) {
    if (!wal::parse_segment_name(name)) continue;
    const auto file = files.open(dir + "/wal/" + name, wal::OpenMode::kRead);
    if (!file) continue;
    char bytes[wal::kSegmentHeaderBytes];
    const auto got = (*file)->read_at(0, bytes);
    if (!got) continue;
    if (const auto header = wal::decode_segment_header({bytes, *got}))
      return LogOwner{header->cluster_id, header->node_id};
  }
  return std::nullopt;
}

Result<Identity> restore_identity(wal::FileSystem& files, const std::string& dir, NodeNumber node,
                                  const net::FoundingRecord& founding, const ClusterRecord& record,
                                  std::uint64_t salt) {
  const ClusterNode* const known = record.node(node);
  if (known == nullptr || known->incarnation == 0)
    return Error(Errc::kForeign, dir + " is no member's any more: the node was removed");
  const auto aside = set_identity_aside(files, dir, "damaged: a new identity was made", 0);
  if (!aside) return aside.error();
  PeerTriple as;
  as.incarnation = known->incarnation;
  as.boot = 1;
  as.nonce = std::max<std::uint64_t>(
      hash_bytes(dir, {.id = kHashXxh3, .seed = known->incarnation ^ salt}), 1);
  return Identity::restore(files, dir, node, as, founding, record);
}

}  // namespace cairn::kv
