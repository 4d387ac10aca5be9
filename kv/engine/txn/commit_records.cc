#include "kv/engine/txn/commit_records.h"

#include <utility>
#include <vector>

#include "kv/command/codec/plain_form.h"

namespace cairn::kv {

void plain_fields(auto& f, OfType<ReservedGrowth> auto& x) {
  f(x.key, x.keys, x.bytes);
}

std::string revision_key(Revision revision) {
  std::string key;
  append_be(key, revision);
  return key;
}

std::optional<Revision> parse_revision_key(std::string_view key) {
  ByteReader in(key);
  const auto revision = in.be<Revision>();
  return in.done() ? std::optional(revision) : std::nullopt;
}

std::string encode_prepared(const PreparedTxn& txn) {
  std::string out;
  PlainWriter{out}(txn.id.begun, txn.id.nonce, txn.priority.begun, txn.priority.nonce, txn.prepared,
                   txn.decider, txn.timeout_ms, txn.locks.all.ranges(), txn.locks.written.ranges(),
                   txn.growth, txn.leases);
  return out;
}

std::optional<PreparedTxn> decode_prepared(std::string_view bytes) {
  PreparedTxn txn;
  std::vector<KeyRange> all, written;
  PlainReader read(bytes);
  read(txn.id.begun, txn.id.nonce, txn.priority.begun, txn.priority.nonce, txn.prepared,
       txn.decider, txn.timeout_ms, all, written, txn.growth, txn.leases);
  if (!read.done()) return std::nullopt;
  txn.locks = {KeySet(std::move(all)), KeySet(std::move(written))};
  return txn;
}

std::string aborted_key(const TxnId& id) {
  std::string key = revision_key(id.begun);
  append_be(key, id.nonce);
  return key;
}

std::optional<TxnId> parse_aborted_key(std::string_view key) {
  ByteReader in(key);
  const TxnId id{in.be<Revision>(), in.be<std::uint64_t>()};
  return in.done() ? std::optional(id) : std::nullopt;
}

}  // namespace cairn::kv
