#include "kv/node/access/sizes.h"

#include <variant>

#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/description.h"

namespace cairn::kv {

std::uint64_t bytes_asked(const Intent& what) {
  if (what.request != nullptr) return payload_bytes(*what.request);
  if (const Command* const command = what.command)
    return carried_by(command->operations) + command->txn.bytes() + command->prefix.size() +
           command->bounds.start.size() + command->bounds.end.size();
  if (const ScanOptions* const scan = what.scan)
    return scan->prefix.size() + scan->start.size() + scan->end.size();
  return what.key.size();
}

ResponseInfo response_info_of(const Answer& answer) {
  ResponseInfo end{.revision = answer.revision,
                   .bytes = carried_by(answer.previous) + answer.record.size()};
  if (!answer.record.empty()) end.succeeded = txn_succeeded(answer);
  return end;
}

ResponseInfo response_info_of(const ReadResult& result) {
  return {.revision = result.revision, .bytes = carried_by(result.item)};
}

ResponseInfo response_info_of(const ScanResult& result) {
  std::uint64_t bytes = carried_by(result.items);
  for (const std::string& folder : result.prefixes) bytes += folder.size();
  return {.revision = result.revision, .bytes = bytes};
}

ResponseInfo response_info_of(const RemovePrefixResult& result) {
  return {.revision = result.revision};
}

ResponseInfo response_info_of(const Reply& reply) {
  ResponseInfo end{.revision = std::visit([](const auto& typed) { return typed.revision; }, reply),
                   .bytes = payload_bytes(reply),
                   .reply = &reply};
  if (const auto* txn = std::get_if<TxnResult>(&reply)) end.succeeded = txn->succeeded;
  if (const auto* txn = std::get_if<RangeTxnResult>(&reply)) end.succeeded = txn->succeeded;
  return end;
}

}  // namespace cairn::kv
