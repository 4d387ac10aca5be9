#include "kv/access/sizes.h"

#include <variant>
#include <vector>

#include "kv/command/txn_codec.h"

namespace cairn::kv {
namespace {

std::uint64_t carried_by(const Item& item) {
  return item.key.size() + item.value.size();
}

std::uint64_t carried_by(const std::optional<Item>& item) {
  return item ? carried_by(*item) : 0;
}

template <class T>
std::uint64_t carried_by(const std::vector<T>& members) {
  std::uint64_t bytes = 0;
  for (const T& member : members) bytes += member.key.size() + member.value.size();
  return bytes;
}

std::uint64_t carried_by(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request))
    return carried_by(txn->conditions) + carried_by(txn->then) + carried_by(txn->otherwise);
  if (const auto* lock = std::get_if<LockRequest>(&request))
    return lock->name.size() + lock->value.size();
  return 0;
}

}  // namespace

std::uint64_t bytes_asked(const Intent& what) {
  if (what.request != nullptr) return carried_by(*what.request);
  if (const Command* const command = what.command)
    return carried_by(command->operations) + command->txn.bytes() + command->prefix.size();
  if (const ScanOptions* const scan = what.scan)
    return scan->prefix.size() + scan->start.size() + scan->end.size();
  return what.key.size();
}

Departure departure_of(const Answer& answer) {
  Departure end{.revision = answer.revision,
                .bytes = carried_by(answer.previous) + answer.record.size()};
  if (!answer.record.empty()) end.succeeded = txn_succeeded(answer);
  return end;
}

Departure departure_of(const ReadResult& result) {
  return {.revision = result.revision, .bytes = carried_by(result.item)};
}

Departure departure_of(const ScanResult& result) {
  return {.revision = result.revision, .bytes = carried_by(result.items)};
}

Departure departure_of(const RemovePrefixResult& result) {
  return {.revision = result.revision};
}

Departure departure_of(const std::optional<std::string>& piece) {
  return {.bytes = piece ? piece->size() : 0};
}

Departure departure_of(const Reply& reply) {
  Departure end{.revision = std::visit([](const auto& typed) { return typed.revision; }, reply),
                .reply = &reply};
  if (const auto* txn = std::get_if<TxnResult>(&reply)) {
    end.succeeded = txn->succeeded;
    for (const TxnOpResult& result : txn->results)
      end.bytes += carried_by(result.item) + carried_by(result.items);
  } else if (const auto* batch = std::get_if<EventBatch>(&reply)) {
    for (const Event& event : batch->events)
      end.bytes += carried_by(event.item) + carried_by(event.previous);
  } else if (const auto* lease = std::get_if<Lease>(&reply)) {
    for (const std::string& key : lease->keys) end.bytes += key.size();
  } else if (const auto* lock = std::get_if<LockState>(&reply)) {
    end.bytes = lock->value.size();
  } else if (const auto* list = std::get_if<LockList>(&reply)) {
    for (const LockState& held : list->locks) end.bytes += held.name.size() + held.value.size();
  }
  return end;
}

}  // namespace cairn::kv
