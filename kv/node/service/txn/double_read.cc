#include "kv/node/service/txn/double_read.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/txn_codec.h"
#include "kv/engine/txn/txn_plan.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/two_phase/shares.h"

namespace cairn::kv {
namespace {

/// Serves a transaction's reads from items that were read twice and found unchanged.
class TwiceReadItems final : public TxnSource {
 public:
  boost::system::result<KeyStamps> stamps(std::string_view key) override {
    const auto found = items.find(key);
    if (found == items.end()) return KeyStamps();
    const Item& item = found->second;
    return KeyStamps{item.create_revision, item.mod_revision, item.version};
  }
  boost::system::result<std::optional<Item>> item(std::string_view key) override {
    const auto found = items.find(key);
    return found == items.end() ? std::nullopt : std::optional(found->second);
  }
  /// Is never called: a transaction that reads a range is not read twice.
  boost::system::result<void> walk(const KeyRange& /*range*/, bool /*reverse*/,
                                   const Visitor& /*visit*/) override {
    return make_error_code(boost::system::errc::not_supported);
  }

  std::map<std::string, Item, std::less<>> items;
};

/// The range of revisions in which one partition held the items that were read twice.
struct UnchangedSpan {
  Revision from = 0;  // the last change of the keys that are present
  Revision first_read = 0, upto = 0;
  bool has_absent_keys = false;
};

std::optional<UnchangedSpan> unchanged_span(const TxnResult& first, const TxnResult& second) {
  if (first.results.size() != second.results.size()) return std::nullopt;
  UnchangedSpan span{.first_read = first.revision, .upto = second.revision};
  for (std::size_t i = 0; i < first.results.size(); ++i) {
    const std::optional<Item>&was = first.results[i].item, &is = second.results[i].item;
    if (was && is ? was->mod_revision != is->mod_revision : was || is) return std::nullopt;
    span.from = std::max(span.from, is ? is->mod_revision : 0);
    span.has_absent_keys = span.has_absent_keys || !is;
  }
  return span;
}

void drop_values(TxnResult& read) {
  for (TxnOpResult& result : read.results)
    if (result.item) std::string().swap(result.item->value);
}

Result<std::optional<TxnResult>> answer_from(const TxnBody& txn, std::vector<TxnResult>&& read,
                                             Revision revision) {
  TwiceReadItems source;
  for (TxnResult& partition : read)
    for (TxnOpResult& result : partition.results)
      if (result.item) source.items.emplace(result.item->key, *result.item);
  const auto plan = plan_txn(txn, revision, source);
  if (!plan) return std::optional<TxnResult>();
  Result<TxnResult> result = txn_result_of(plan->answer);
  if (!result) return result.error();
  return std::optional(std::move(*result));
}

class DoubleRead : public std::enable_shared_from_this<DoubleRead> {
 public:
  DoubleRead(DoubleReadNeeds needs, TxnBody txn, std::vector<raft::GroupId> groups,
             std::vector<TxnBody> gets, Callback<std::optional<TxnResult>> done)
      : needs_(std::move(needs)),
        txn_(std::move(txn)),
        groups_(std::move(groups)),
        gets_(std::move(gets)),
        done_(std::move(done)) {}

  /// Reads the keys twice. The first read keeps no values, and measures the memory for the second.
  void start() {
    read_all(&DoubleRead::measure, [this](std::vector<TxnResult>&& first) {
      first_ = std::move(first);
      const auto again = [self = shared_from_this()](Callback<void> release) {
        self->release_ = std::move(release);
        self->read_all(&DoubleRead::drop_changed, std::bind_front(&DoubleRead::compare, self));
      };
      // While the read waits, `again` keeps this object alive.
      Callback<void> ended = [this](const Result<void>& reserved) {
        if (!reserved) done_(reserved.error());
      };
      needs_.budget.run_if_large(kCopies * std::exchange(bytes_, 0), needs_.deadline, again,
                                 std::move(ended));
    });
  }

 private:
  /// Memory is reserved for three copies: the items that were read, those that the transaction
  /// sees, and its answer.
  static constexpr std::size_t kCopies = 3;

  void measure(std::size_t /*index*/, TxnResult& read) {
    for (const TxnOpResult& result : read.results)
      if (result.item) bytes_ += result.item->value.size();
    drop_values(read);
  }
  void drop_changed(std::size_t index, TxnResult& read) {
    if (!unchanged_span(first_[index], read)) drop_values(read);
  }

  void release_memory() {
    read_.clear();
    if (release_) std::exchange(release_, nullptr)({});
  }
  void finish(Result<std::optional<TxnResult>>&& result) {
    done_(std::move(result));
    release_memory();
  }

  void take_locks() { finish(std::optional<TxnResult>()); }
  [[nodiscard]] SelectGroups own_groups() const {
    return [groups = groups_](const PartitionMap&) { return groups; };
  }

  /// Reads the keys in all partitions. Passes each answer to `arrived`, and then all to `then`.
  void read_all(void (DoubleRead::*arrived)(std::size_t, TxnResult&),
                std::function<void(std::vector<TxnResult>&&)> then) {
    const auto self = shared_from_this();
    gather_partitions<TxnResult>(
        needs_.map, own_groups(),
        [self, arrived](std::size_t index, raft::GroupId group, Callback<TxnResult> was_read) {
          self->needs_.read(group, self->gets_[index],
                            [=, was_read = std::move(was_read)](Result<TxnResult> read) {
                              if (read) (*self.*arrived)(index, *read);
                              was_read(std::move(read));
                            });
        },
        [self, then = std::move(then)](Result<std::vector<TxnResult>> all) {
          if (all) return then(std::move(*all));
          const Errc code = all.error().code;
          const bool locks_help = code == Errc::kTxnConflict || code == Errc::kTooLarge;
          locks_help ? self->take_locks() : self->finish(all.error());
        },
        {.attempts_max = 1});
  }

  void compare(std::vector<TxnResult>&& second) {
    spans_.clear();
    for (std::size_t p = 0; p < groups_.size(); ++p) {
      const std::optional<UnchangedSpan> span = unchanged_span(first_[p], second[p]);
      if (!span) return take_locks();
      spans_.push_back(*span);
    }
    read_ = std::move(second);
    upto_ = std::ranges::min(spans_, {}, &UnchangedSpan::upto).upto;
    visit_all(&DoubleRead::date_absent_keys, &DoubleRead::conclude);
  }

  /// Finds out since when the partition's absent keys have been absent. Such a key may have been
  /// created and deleted between the two reads, unless the partition has removed nothing meanwhile.
  void date_absent_keys(std::size_t index, const Callback<void>& done) {
    UnchangedSpan& span = spans_[index];
    if (!span.has_absent_keys || (span.first_read == upto_ && span.upto == upto_)) return done({});
    needs_.closed_revisions.ask(
        groups_[index], needs_.deadline,
        [self = shared_from_this(), &span, done](Result<PartitionProgress> now) {
          if (!now) return done(now.error());
          const Revision since = now->last_removal != 0 ? now->last_removal : now->last_change;
          if (since > span.first_read) return done(Error(Errc::kTxnConflict));
          span.from = std::max(span.from, since);
          done({});
        });
  }

  void conclude() {
    from_ = std::ranges::max(spans_, {}, &UnchangedSpan::from).from;
    if (from_ <= upto_) return finish(answer_from(txn_, std::move(read_), upto_));
    if (std::exchange(has_closed_, true)) return take_locks();
    // The next attempt reserves memory again, and would otherwise wait for this reservation.
    release_memory();
    visit_all(&DoubleRead::close_last_change, &DoubleRead::start);
  }

  void close_last_change(std::size_t index, const Callback<void>& done) {
    if (spans_[index].upto >= from_) return done({});
    needs_.closed_revisions.close(groups_[index], from_, needs_.deadline, done);
  }

  /// Runs `step` for each partition, and calls `then` once all have succeeded.
  void visit_all(void (DoubleRead::*step)(std::size_t, const Callback<void>&),
                 void (DoubleRead::*then)()) {
    const auto self = shared_from_this();
    visit_partitions(
        needs_.map, own_groups(),
        [self, step](std::size_t index, raft::GroupId, const Callback<void>& ended) {
          (*self.*step)(index, ended);
        },
        [self, then](const Result<void>& all) {
          if (all) return (*self.*then)();
          all.error().code == Errc::kTxnConflict ? self->take_locks() : self->finish(all.error());
        },
        {.attempts_max = 1});
  }

  const DoubleReadNeeds needs_;
  const TxnBody txn_;
  const std::vector<raft::GroupId> groups_;
  const std::vector<TxnBody> gets_;  // for each group
  const Callback<std::optional<TxnResult>> done_;
  Callback<void> release_;  // frees the memory that is reserved for the second read
  std::vector<TxnResult> first_, read_;
  std::size_t bytes_ = 0;  // size of the values in the first read
  std::vector<UnchangedSpan> spans_;
  Revision from_ = 0, upto_ = 0;  // All partitions had the items between these revisions.
  bool has_closed_ = false;
};

}  // namespace

void read_twice(const Command& command, const DoubleReadNeeds& needs,
                Callback<std::optional<TxnResult>> done) {
  std::vector<raft::GroupId> groups;
  std::vector<TxnBody> gets;
  for (const auto& [group, share] : shares_of(command, needs.map)) {
    groups.push_back(group);
    TxnBody& body = gets.emplace_back();
    for (const WantedRead& wanted : share.reads) {
      if (wanted.limit != 0) return done(std::optional<TxnResult>());
      body.then.push_back(TxnOp::get(wanted.range.start));
    }
  }
  std::make_shared<DoubleRead>(needs, command.txn, std::move(groups), std::move(gets),
                               std::move(done))
      ->start();
}

}  // namespace cairn::kv
