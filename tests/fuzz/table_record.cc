// What commands and answers carry for the tables: two-phase commit, leases, history, quotas,
// rights, settings and the status of backups.
#include <optional>
#include <string_view>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/config_records.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/history_command.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/policy.h"
#include "kv/command/codec/quota_command.h"
#include "tests/fuzz/fuzz.h"

namespace {

using namespace cairn;

/// What one node takes and passes on, another must take too.
void read_and_write(std::string_view bytes, auto decode, auto encode) {
  if (const auto value = decode(bytes)) fuzz::require(decode(encode(*value)).has_value());
}

void read_commit_records(std::string_view bytes) {
  kv::Command carrier = kv::commit_table_command(kv::Finish());
  carrier.record = bytes;
  if (const std::optional<kv::CommitCommand> command = kv::commit_command_of(carrier)) {
    fuzz::require(kv::commit_command_of(kv::commit_table_command(*command)).has_value());
    if (const auto* prepare = std::get_if<kv::Prepare>(&*command)) (void)kv::footprint_of(*prepare);
  }
  read_and_write(bytes, kv::decode_decide, kv::encode_decide);
  read_and_write(bytes, kv::decode_gathered, kv::encode_gathered);
  read_and_write(bytes, kv::decode_decision, kv::encode_decision);
  read_and_write(bytes, kv::decode_stage, kv::encode_stage);
  kv::Answer answer = kv::conflict_answer({});
  answer.record = bytes;
  (void)kv::conflict_in(answer);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  const fuzz::AllocationCap cap(64 * size + (256u << 10));
  read_commit_records(bytes);
  read_and_write(bytes, kv::decode_lease_details, kv::encode_lease_details);
  read_and_write(bytes, kv::decode_quota_records, kv::encode_quota_records);
  for (const auto key : {kv::kPresentConfigKey, kv::kBackupStatusKey, kv::kChangeBackupKey})
    fuzz::require(kv::level_of_config_record(key, bytes) <= kv::kNewestLevel);
  (void)kv::decode_lease_command(bytes);
  (void)kv::decode_quota_command(bytes);
  (void)kv::decode_policy_change(bytes);
  kv::Command carrier = kv::history_command({});
  carrier.record = bytes;
  (void)kv::history_command_of(carrier);
  return 0;
}
