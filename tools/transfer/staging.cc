#include "tools/transfer/staging.h"

#include <algorithm>

#include "tools/lib/output/console.h"
#include "tools/transfer/failure.h"

namespace cairn::tools::transfer {
namespace {

[[noreturn]] void refuse_record(const Record& record, const std::string& why) {
  throw BadInput(place_of(record) + ": " + why);
}

}  // namespace

void Staging::rename(Record& record) {
  if (options_.strip_prefix) {
    if (!record.key.starts_with(*options_.strip_prefix))
      refuse_record(record, "it does not begin with that of --strip-prefix");
    record.key.erase(0, options_.strip_prefix->size());
  }
  all_had_the_prefix_ = all_had_the_prefix_ && record.key.starts_with(options_.prefix);
  record.key.insert(0, options_.prefix);
  if (record.key.empty()) refuse_record(record, "a key cannot be empty");
  if (record.key.size() > kKeyBytesMax) refuse_record(record, "a key has at most 4096 bytes");
  if (!record.key.starts_with(options_.within))
    refuse_record(record, "it is not within " + in_quotes(options_.within));
}

void Staging::settle_lifetime(Record& record) const {
  if (record.lease != 0 && options_.leased == LeasedKeys::kGivenTtl) {
    record.lease = 0;
    record.ttl_ms = options_.leased_ttl_ms;
  }
  if (record.lease != 0 && record.ttl_ms == 0 && options_.leased == LeasedKeys::kRecordedTtl)
    refuse_record(record,
                  "it had a lease, and the source does not say for how long. Give --leased skip, "
                  "--leased permanent, or a ttl as in --leased 10m");
  if (record.ttl_ms != 0) record.ttl_ms = std::max(record.ttl_ms, kTtlMillisecondsMin);
}

void Staging::add(Record&& record) {
  // Consul keeps a folder as an empty key that ends in a slash. That of the root can have no name.
  if (record.key == options_.strip_prefix && options_.prefix.empty() && record.value.empty() &&
      record.key.ends_with('/')) {
    say("the empty key " + in_quotes(record.key) + " is left out, since no name remains of it");
    return;
  }
  rename(record);
  settle_lifetime(record);
  if (record.value.size() > kValueBytesMax)
    refuse_record(record, "its value is longer than 8 MiB, the most that a node can take");
  ++records_;
  bytes_ += record.bytes();
  if (record.key > last_key_) last_key_ = record.key;
  sorter_.add(std::move(record));
}

void Staging::finish() {
  // With --prune, a prefix that was meant as the scope would replace every key by a misnamed one.
  if (records_ > 0 && all_had_the_prefix_ && !options_.prefix.empty() && !options_.strip_prefix)
    throw BadInput("every key begins with " + in_quotes(options_.prefix) +
                   " already. Give --within in place of --prefix to keep the keys as they are, or "
                   "add --strip-prefix '' to put it before them once more");
  following_ = sorter_.next();
}

std::optional<Record> Staging::next() {
  std::optional<Record> record = std::exchange(following_, sorter_.next());
  while (record && following_ && following_->key == record->key) {
    const bool same = following_->value == record->value && following_->ttl_ms == record->ttl_ms;
    if (!same && !options_.last_wins)
      refuse_record(*following_, "line " + std::to_string(record->line) +
                                     " gives this key another value or ttl. Remove one of them, "
                                     "or give --last-wins");
    record = std::exchange(following_, sorter_.next());
  }
  return record;
}

}  // namespace cairn::tools::transfer
