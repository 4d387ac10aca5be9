#include "kv/cluster/identity/last_policy.h"

#include <utility>

#include "kv/cluster/identity/sealed_file.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/codec/policy.h"

namespace cairn::kv {
namespace {

constexpr SealedFileKind kLastPolicyFile{
    .name = "access", .number = 6, .version = 1, .payload_bytes_max = 4 * kPolicyBytesMax};

}  // namespace

Result<std::optional<LastPolicy>> read_last_policy(wal::FileSystem& files, const std::string& dir) {
  const auto bytes = read_sealed(files, dir, kLastPolicyFile);
  if (!bytes) return bytes.error();
  const std::optional<std::string>& payload = *bytes;
  if (!payload) return std::optional<LastPolicy>();
  LastPolicy last;
  if (!read_plain_form(*payload, last.cluster_id, last.encoded))
    return Error(Errc::kCorrupt, "access: bad content");
  return std::optional<LastPolicy>(std::move(last));
}

Result<void> write_last_policy(wal::FileSystem& files, const std::string& dir,
                               const LastPolicy& last) {
  return write_sealed(files, dir, kLastPolicyFile, to_plain_form(last.cluster_id, last.encoded));
}

}  // namespace cairn::kv
