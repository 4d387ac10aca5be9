#include "tests/stress/writer.h"

#include <algorithm>
#include <set>

#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

std::uint64_t count_deleted(std::span<const Change> changes) {
  return static_cast<std::uint64_t>(std::ranges::count_if(
      changes, [](const Change& one) { return one.before.exists() && !one.after.exists(); }));
}

}  // namespace

std::span<const Change> Writer::write() {
  const std::uint64_t kind = dice_.below(100);
  if (kind < 50) return batch(draw_changes(life_.batch_max));
  if (kind < 65) return transaction();
  if (kind < 66) return remove_prefix();
  if (kind < 70) return put({model_.lasting().end, model_.all().end}, milliseconds{1'000});
  return dice_.below(100) < life_.deletes_percent ? remove() : put(model_.lasting(), {});
}

void Writer::remove_nine_in_ten() {
  for (std::size_t index = 0; index < model_.lasting().end;) {
    std::vector<Change> changes;
    for (; index < model_.lasting().end && changes.size() < 400; ++index)
      if (index % 10 != 0) changes.push_back(change_of(index, true));
    if (!changes.empty()) batch(changes);
  }
}

Change Writer::change_of(std::size_t index, bool removes) {
  Change change{.index = index, .before = model_.entries()[index]};
  if (removes) return change;
  const std::uint64_t threshold = life_.options.value_file_threshold;
  change.after = {.value_id = dice_.next(),
                  .value_bytes = dice_.below(run_.value_bytes_max + 1),
                  .version = change.before.version + 1};
  if (threshold != 0 && dice_.one_in(50))
    change.after.value_bytes = dice_.between(threshold - 1, threshold + 1);
  if (dice_.one_in(5'000)) change.after.value_bytes = dice_.of_any_size(1, 500'000);
  return change;
}

std::vector<Change> Writer::draw_changes(std::size_t count_max) {
  constexpr std::size_t kBatchBytesMax = 2u << 20;
  const std::size_t keys = model_.lasting().end, first = dice_.below(keys);
  const std::size_t count = dice_.of_any_size(1, count_max);
  const bool are_neighbours = dice_.one_in(3);
  // Some batches only put or only delete, so that long runs of keys come and go.
  const std::uint64_t deletes = !dice_.one_in(4)                           ? life_.deletes_percent
                                : dice_.below(100) < life_.deletes_percent ? 100
                                                                           : 0;
  std::vector<Change> changes;
  std::set<std::size_t> taken;
  for (std::size_t i = 0, bytes = 0; i < count && bytes < kBatchBytesMax; ++i) {
    const std::size_t index = are_neighbours ? (first + i) % keys : dice_.below(keys);
    if (!taken.insert(index).second) continue;
    changes.push_back(change_of(index, dice_.below(100) < deletes));
    bytes += model_.key(index).size() + changes.back().after.value_bytes;
  }
  return changes;
}

std::string Writer::idempotency_key() {
  return nodes_.size() > 1 || dice_.one_in(8) ? std::to_string(dice_.next()) : "";
}

std::span<const Change> Writer::commit(kv::Revision revision, std::span<const Change> changes) {
  const bool has_changed = std::ranges::any_of(
      changes, [](const Change& one) { return one.before.exists() || one.after.exists(); });
  require(revision > revision_ || !has_changed, "a write's revision is not above the last one");
  if (has_changed) revision_ = revision;
  return model_.commit(revision);
}

std::span<const Change> Writer::put(KeySpan among, kv::Ttl ttl) {
  Change change = change_of(dice_.between(among.begin, among.end - 1), false);
  if (ttl != milliseconds{}) change.after.may_expire_from_ms = now_ms() + ttl.count();
  const kv::WriteOptions options{.return_previous = dice_.one_in(4),
                                 .idempotency_key = idempotency_key(),
                                 .ttl = ttl,
                                 .min_revision = revision_};
  model_.begin({&change, 1});
  const auto send = [&] {
    return nodes_.any(dice_)->put(model_.key(change.index), change.after.value(), options);
  };
  const kv::PutResult result = must(insist(send, !options.idempotency_key.empty()), "a put");
  if (options.return_previous)
    model_.check(change.index, change.before, result.previous ? &*result.previous : nullptr,
                 "a put's previous item");
  if (result.created && change.before.may_have_expired()) {
    change.after.version = 1;
    model_.begin({&change, 1});
  }
  require(result.version == change.after.version && result.created == (result.version == 1),
          "a put of " + model_.key(change.index).substr(0, 7) + " gives version " +
              std::to_string(result.version) + " for " + std::to_string(change.after.version));
  return commit(result.revision, {&change, 1});
}

std::span<const Change> Writer::remove() {
  const Change change = change_of(dice_.below(model_.lasting().end), true);
  const kv::WriteOptions options{.idempotency_key = idempotency_key(), .min_revision = revision_};
  model_.begin({&change, 1});
  const auto send = [&] { return nodes_.any(dice_)->remove(model_.key(change.index), options); };
  const kv::RemoveResult result = must(insist(send, !options.idempotency_key.empty()), "a delete");
  require(result.deleted == change.before.exists(), "a delete is wrong about its key's existence");
  return commit(result.revision, {&change, 1});
}

std::span<const Change> Writer::batch(const std::vector<Change>& changes) {
  kv::WriteBatch batch;
  for (const Change& one : changes)
    one.after.exists() ? batch.put(model_.key(one.index), one.after.value())
                       : batch.remove(model_.key(one.index));
  const kv::WriteOptions options{.idempotency_key = idempotency_key(), .min_revision = revision_};
  model_.begin(changes);
  const auto send = [&] { return nodes_.any(dice_)->write(batch, options); };
  const kv::BatchResult result = must(insist(send, !options.idempotency_key.empty()), "a batch");
  require(result.deleted == count_deleted(changes),
          "a batch deletes " + std::to_string(result.deleted) + " keys instead of " +
              std::to_string(count_deleted(changes)));
  return commit(result.revision, changes);
}

/// It compares one key's revision, and then either writes or reads that key.
std::span<const Change> Writer::transaction() {
  std::vector<Change> changes = draw_changes(8);
  const std::size_t compared = dice_.below(model_.lasting().end);
  const Entry expected = model_.entries()[compared];
  const bool holds = !dice_.one_in(4);
  kv::Txn txn{
      .conditions = {kv::Compare::revision_is(model_.key(compared), expected.modified + !holds)},
      .otherwise = {kv::TxnOp::get(model_.key(compared))},
      .idempotency_key = idempotency_key(),
      .min_revision = revision_};
  for (const Change& one : changes)
    txn.then.push_back(one.after.exists() ? kv::TxnOp::put(model_.key(one.index), one.after.value())
                                          : kv::TxnOp::remove(model_.key(one.index)));
  if (!holds) changes.clear();
  model_.begin(changes);
  const auto send = [&] { return nodes_.any(dice_)->txn(txn); };
  const kv::TxnResult result = must(insist(send, !txn.idempotency_key.empty()), "a transaction");
  require(result.succeeded == holds, "a transaction takes the wrong branch");
  if (const std::optional<kv::Item>& read = result.results.at(0).item; !holds)
    model_.check(compared, expected, read ? &*read : nullptr, "a transaction's get");
  for (std::size_t i = 0; i < changes.size(); ++i)
    require(result.results.at(i).version == changes[i].after.version &&
                result.results[i].deleted == count_deleted({&changes[i], 1}),
            "an operation of a transaction has a wrong result");
  return commit(result.revision, changes);
}

/// Each partition deletes its share in a step of its own. After a step that was repeated, the
/// count may lack the keys of the first attempt.
std::span<const Change> Writer::remove_prefix() {
  const std::string& one_key = model_.key(dice_.between(1, model_.lasting().end - 1));
  const std::string prefix = one_key.substr(0, dice_.among<std::size_t>({3, 4, 4, 5, 5, 5}));
  const KeySpan span = model_.span_of(prefix);
  std::vector<Change> changes;
  for (std::size_t index = span.begin; index < span.end; ++index)
    if (model_.entries()[index].exists()) changes.push_back(change_of(index, true));
  model_.begin(changes, false);
  kv::RemovePrefixOptions options{.limit = 10'000, .min_revision = revision_};
  std::uint64_t deleted = 0, sent = 0, steps = 0;
  kv::Revision revision = 0;
  const auto send = [&] {
    ++sent;
    return nodes_.any(dice_)->remove_prefix(prefix, options);
  };
  do {
    options.idempotency_key = idempotency_key();
    const auto step = must(insist(send, !options.idempotency_key.empty()), "a prefix delete");
    ++steps;
    deleted += step.deleted;
    revision = std::max(revision, step.revision);
    options.cursor = step.next.value_or("");
  } while (!options.cursor.empty());
  require(deleted == changes.size() || (sent > steps && deleted < changes.size()),
          "a prefix delete counts " + std::to_string(deleted) + " keys instead of " +
              std::to_string(changes.size()));
  return commit(revision, changes);
}

}  // namespace cairn::stress
