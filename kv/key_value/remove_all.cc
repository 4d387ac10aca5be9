// remove_prefix() and remove_all(), which take the driver's steps until no cursor is left.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/command/codec/bounds.h"
#include "kv/key_value/server_calls.h"
#include "kv/key_value/waiting.h"
#include "kv/key_value/whole_list.h"

#define XXH_INLINE_ALL  // NOLINT(readability-identifier-naming): the name is xxHash's
#include <xxhash.h>

namespace cairn::kv {
namespace {

bool is_given_empty(const OptionalString& bound) {
  return bound.given() && bound.empty();
}

class PrefixRemoval : public std::enable_shared_from_this<PrefixRemoval> {
 public:
  PrefixRemoval(const KeyValue& kv, std::string prefix, RemovePrefixOptions options,
                Callback<RemovePrefixResult> done)
      : kv_(detail::stoppable(kv, options.stop)),
        prefix_(std::move(prefix)),
        options_(std::move(options)),
        done_(std::move(done)) {}

  void start(bool all_keys) {
    if (is_given_empty(options_.start) || is_given_empty(options_.end))
      return fail(Error(Errc::kBadRequest, "start or end is empty: leave it out to set no bound"));
    if (prefix_.empty() && options_.start.empty() && options_.end.empty() && !all_keys)
      return fail(calls::empty_prefix());
    if (!bounds_fit(options_)) return fail(*check_bounds(prefix_, options_));
    take_step(options_);
  }

 private:
  void take_step(RemovePrefixOptions step) {
    if (options_.stop.stop_requested()) return fail(calls::cancelled());
    auto stepped = [self = shared_from_this()](Result<RemovePrefixResult> result) {
      result ? self->go_on(std::move(*result)) : self->fail(std::move(result).error());
    };
    kv_.driver()->remove_prefix(std::string(prefix_), std::move(step),
                                kv_.cancellable<RemovePrefixResult>(
                                    options_.stop, Committed::kUnknown, std::move(stepped)));
  }

  void go_on(RemovePrefixResult step) {
    step.deleted += so_far_.deleted;
    step.revision = std::max(step.revision, so_far_.revision);
    step.replayed = step.replayed && (steps_ == 0 || so_far_.replayed);
    so_far_ = std::move(step);
    ++steps_;
    if (!so_far_.next || !calls::asks_for_all(options_)) return done_(so_far_);
    RemovePrefixOptions next = options_;
    next.cursor = *so_far_.next;
    if (!next.idempotency_key.empty()) next.idempotency_key = key_of_step(next.cursor);
    take_step(std::move(next));
  }

  /// Each later step has an idempotency key of its own, which a repeat of the call finds again. A
  /// repeat may get further in a step, so the key depends on the cursor. It also depends on the
  /// step's number, since the cursors of a user who may not read the keys can all be equal.
  /// The repeat may come from another build, so the hash must not be the standard library's.
  [[nodiscard]] std::string key_of_step(const std::string& cursor) const {
    const std::string& key = options_.idempotency_key;
    const std::string hashed = cursor + key;
    return key.substr(0, kIdempotencyKeyBytesMax - 42) + '#' + std::to_string(steps_) + '#' +
           std::to_string(XXH3_64bits(hashed.data(), hashed.size()));
  }

  /// A step's error speaks only of that step, so it may say "not committed" after earlier deletes.
  void fail(Error error) {
    if (so_far_.deleted > 0) error.committed = Committed::kPartial;
    done_(std::move(error));
  }

  KeyValue kv_;
  const std::string prefix_;
  const RemovePrefixOptions options_;
  const Callback<RemovePrefixResult> done_;
  RemovePrefixResult so_far_;
  std::uint64_t steps_ = 0;
};

}  // namespace

Result<RemovePrefixResult> KeyValue::remove_prefix(StringViewArg prefix,
                                                   RemovePrefixOptions options) {
  return calls::wait_for<RemovePrefixResult>(*driver_, [&](Callback<RemovePrefixResult>&& done) {
    calls::inner_of(*this).async_remove_prefix(std::string(prefix), std::move(options),
                                               std::move(done));
  });
}

void KeyValue::async_remove_prefix(StringArg prefix, RemovePrefixOptions options,
                                   Callback<RemovePrefixResult> done) {
  std::make_shared<PrefixRemoval>(*this, std::move(prefix), std::move(options),
                                  calls::or_dropped(std::move(done)))
      ->start(false);
}

void calls::serve_remove_prefix(KeyValue& kv, std::string prefix, RemovePrefixOptions options,
                                Callback<RemovePrefixResult> done) {
  std::make_shared<PrefixRemoval>(kv, std::move(prefix), std::move(options), std::move(done))
      ->start(true);
}

Result<RemoveAllResult> KeyValue::remove_all(StringViewArg prefix, RemoveAllOptions options) {
  return calls::wait_for<RemoveAllResult>(*driver_, [&](Callback<RemoveAllResult>&& done) {
    calls::inner_of(*this).async_remove_all(std::string(prefix), std::move(options),
                                            std::move(done));
  });
}

void KeyValue::async_remove_all(StringArg prefix, RemoveAllOptions options,
                                Callback<RemoveAllResult> done) {
  RemovePrefixOptions steps{.timeout = options.timeout,
                            .fence = std::move(options.fence),
                            .start = std::move(options.start),
                            .end = std::move(options.end),
                            .stop = std::move(options.stop)};
  auto ended = [done = calls::or_dropped(std::move(done))](const Result<RemovePrefixResult>& all) {
    all ? done(RemoveAllResult{all->deleted, all->revision}) : done(all.error());
  };
  std::make_shared<PrefixRemoval>(*this, std::move(prefix), std::move(steps), std::move(ended))
      ->start(options.all_keys);
}

}  // namespace cairn::kv
