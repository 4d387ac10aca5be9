#include "kv/command/codec/builders.h"

#include <utility>

namespace cairn::kv {
namespace {

Command write_under(WriteOptions& options) {
  Command command;
  command.condition = condition_of(options);
  command.idempotency_key = std::move(options.idempotency_key);
  command.fence = options.fence;
  return command;
}

Operation put_under(const WriteOptions& options, std::string key, std::string value) {
  return {Operation::Kind::kPut, std::move(key),         std::move(value),
          options.lease,         ttl_ms_of(options.ttl), options.keep_ttl};
}

}  // namespace

Command put_command(std::string&& key, std::string&& value, WriteOptions& options) {
  Command command = write_under(options);
  command.return_previous = options.return_previous;
  command.operations.push_back(put_under(options, std::move(key), std::move(value)));
  return command;
}

Command remove_command(std::string&& key, WriteOptions& options) {
  Command command = write_under(options);
  command.return_previous = options.return_previous;
  command.operations.push_back({Operation::Kind::kRemove, std::move(key), {}});
  return command;
}

Command batch_command(WriteBatch batch, WriteOptions& options) {
  Command command = write_under(options);
  command.operations.reserve(batch.operations().size());
  for (WriteBatch::Operation& op : batch.take_operations())
    command.operations.push_back(op.remove
                                     ? Operation{Operation::Kind::kRemove, std::move(op.key), {}}
                                     : put_under(options, std::move(op.key), std::move(op.value)));
  command.requirements = batch.requirements();
  return command;
}

Command txn_command(Txn& txn) {
  Command command;
  command.kind = CommandKind::kTxn;
  command.txn = {std::move(txn.conditions), std::move(txn.then), std::move(txn.otherwise),
                 txn.attempt, std::move(txn.result)};
  command.idempotency_key = std::move(txn.idempotency_key);
  command.fence = std::move(txn.fence);
  return command;
}

Command remove_prefix_command(std::string prefix, std::string start_after,
                              const RemovePrefixOptions& options) {
  Command command;
  command.kind = CommandKind::kRemovePrefix;
  command.prefix = std::move(prefix);
  command.start_after = std::move(start_after);
  command.limit = options.limit;
  command.bounds = {options.start, options.end};
  command.fence = options.fence;
  command.idempotency_key = options.idempotency_key;
  return command;
}

Command open_session_command(std::uint64_t client) {
  Command command;
  command.kind = CommandKind::kOpenSession;
  command.session.client = client;
  return command;
}

}  // namespace cairn::kv
