#include "kv/node/service/txn/range_service.h"

#include <memory>
#include <utility>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/requests/range_rules.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kCountedRestsMax = 512;

Freshness freshness_of_range(const RangeRead& asked) {
  return {.eventual = asked.eventual, .min_revision = asked.query.revision};
}

}  // namespace

std::optional<Error> RangeService::refuse_cluster() const {
  if (routes_.partitions() == 1) return std::nullopt;
  if (routes_.partitions() == 0) return no_leader();
  if (routes_.map().serving() == 1) return emptied_partitions_remain();
  return Error(Errc::kCrossPartition,
               "this request needs a cluster of one partition: use scan() or txn() instead");
}

template <class Asked>
void RangeService::read_somewhere(Asked asked, const Freshness& fresh, Micros deadline,
                                  Callback<typename Asked::Reply> done) {
  if (auto refused = refuse_cluster()) return done(std::move(*refused));
  const auto here = [this, deadline](Asked&& same, Callback<typename Asked::Reply> answer) {
    read_here(std::move(same), deadline, std::move(answer));
  };
  reads_.ask_partition({group(), deadline, fresh}, std::move(asked), here, std::move(done));
}

void RangeService::answer(RangeRead&& asked, Micros deadline, Callback<RangePage> done) {
  const Freshness fresh = freshness_of_range(asked);
  read_somewhere(std::move(asked), fresh, deadline, std::move(done));
}

void RangeService::answer(RangeTxn&& txn, AuthStamp auth_stamp, Micros deadline,
                          Callback<RangeTxnResult> done) {
  if (const Freshness fresh{.eventual = txn.eventual}; measure(txn).writes == 0)
    return read_somewhere(std::move(txn), fresh, deadline, std::move(done));
  Command command = range_txn_command(txn);
  if (command.record.size() > kAnswerRecordBytesMax)
    return done(Error(Errc::kTooLarge, "the transaction takes more than 9 MiB in the log"));
  attach_auth_stamp(command, auth_stamp);
  auto submit = [this, deadline, command = std::move(command)](Callback<Answer> answer) mutable {
    if (auto refused = refuse_cluster()) return answer(std::move(*refused));
    writes_.submit(group(), std::move(command), deadline, std::move(answer));
  };
  Callback<Answer> answered = [done = std::move(done)](const Result<Answer>& applied) {
    done(applied ? range_txn_result_of(*applied) : applied.error());
  };
  const std::size_t bytes = memory_.bytes_for(txn);
  if (bytes == 0) return submit(std::move(answered));
  memory_.reserve(bytes, deadline, std::move(submit), std::move(answered));
}

void RangeService::run_steps(const Freshness& fresh, Micros deadline, Reads::ViewStep step,
                             Callback<void> done) {
  auto read = [this, deadline, step = std::move(step)](Callback<void> ended) mutable {
    if (!reads_.reads_here(group(), {.eventual = true}))
      return ended(no_leader("the replica went away while the read waited"));
    reads_.step_aside(group(), deadline, std::move(step), std::move(ended));
  };
  auto caught_up = [this, deadline, read = std::move(read),
                    done = std::move(done)](std::optional<Error> error) mutable {
    if (error) return done(std::move(*error));
    reads_.budget(Reads::Large::kRanges)
        .run(kAnswerRecordBytesMax, deadline, std::move(read), std::move(done));
  };
  reads_.await(group(), fresh, deadline, std::move(caught_up));
}

std::optional<CountedRange> RangeService::counted_around(const RangeRead& asked) const {
  if (asked.query.revision == 0) return std::nullopt;
  const KeyRange span = range_of_span(asked.keys);
  const CountedRange* best = nullptr;
  for (const CountedRange& rest : rests_) {
    if (rest.revision != asked.query.revision) continue;
    const bool contains =
        asked.query.descending
            ? rest.range.start == span.start && !span.end.empty() && span.end <= rest.range.end
            : rest.range.end == span.end && rest.range.start <= span.start;
    if (contains && (best == nullptr || rest.count < best->count)) best = &rest;
  }
  return best != nullptr ? std::optional(*best) : std::nullopt;
}

void RangeService::read_here(const RangeRead& asked, Micros deadline, Callback<RangePage> done) {
  if (auto refused = refuse_cluster()) return done(std::move(*refused));
  if (auto bad = check_range_read(asked, {})) return done(std::move(*bad));
  const auto reader = std::make_shared<RangeReader>(group(), asked, counted_around(asked));
  const auto step = [reader](const EngineView& view) { return reader->step(view); };
  run_steps(freshness_of_range(asked), deadline, step,
            [this, reader, done = std::move(done)](const Result<void>& read) {
              if (!read) return done(read.error());
              if (auto rest = reader->rest()) rests_.push_back(std::move(*rest));
              if (rests_.size() > kCountedRestsMax) rests_.pop_front();
              done(std::move(reader->page()));
            });
}

void RangeService::read_here(RangeTxn&& txn, Micros deadline, Callback<RangeTxnResult> done) {
  if (auto refused = refuse_cluster()) return done(std::move(*refused));
  if (auto bad = check_range_txn(txn, {})) return done(std::move(*bad));
  const Freshness fresh{.eventual = txn.eventual};
  if (measure(txn).writes != 0) return done(Error(Errc::kBadRequest, "a write is not relayed"));
  const auto reader = std::make_shared<RangeTxnReader>(group(), std::move(txn));
  const auto step = [reader](const EngineView& view) { return reader->step(view); };
  run_steps(fresh, deadline, step, [reader, done = std::move(done)](const Result<void>& read) {
    read ? done(reader->take_result()) : done(read.error());
  });
}

}  // namespace cairn::kv
