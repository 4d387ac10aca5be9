// remove_all(), which repeats remove_prefix() until no cursor is left.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

class PrefixRemoval : public std::enable_shared_from_this<PrefixRemoval> {
 public:
  PrefixRemoval(const KeyValue& kv, std::string prefix, RemoveAllOptions options,
                Callback<RemoveAllResult> done)
      : kv_(detail::stoppable(kv, options.stop)),
        prefix_(std::move(prefix)),
        options_(std::move(options)),
        done_(std::move(done)) {}

  void start() {
    if (prefix_.empty() && options_.start.empty() && options_.end.empty() && !options_.all_keys)
      return fail(Error(Errc::kBadRequest,
                        "an empty prefix would delete every key: set all_keys if you mean that"));
    take_step({});
  }

 private:
  void take_step(std::string cursor) {
    if (options_.stop.stop_requested()) return fail(calls::cancelled());
    auto stepped = [self = shared_from_this()](Result<RemovePrefixResult> step) {
      if (!step) return self->fail(std::move(step).error());
      self->so_far_.deleted += step->deleted;
      self->so_far_.revision = std::max(self->so_far_.revision, step->revision);
      if (!step->next) return self->done_(self->so_far_);
      self->take_step(std::move(*step->next));
    };
    kv_.async_remove_prefix(prefix_,
                            {.cursor = std::move(cursor),
                             .timeout = options_.timeout,
                             .fence = options_.fence,
                             .start = options_.start,
                             .end = options_.end},
                            kv_.cancellable<RemovePrefixResult>(options_.stop, Committed::kUnknown,
                                                                std::move(stepped)));
  }

  /// A step's error speaks only of that step, so it may say "not committed" after earlier deletes.
  void fail(Error error) {
    if (so_far_.deleted > 0) error.committed = Committed::kPartial;
    done_(std::move(error));
  }

  KeyValue kv_;
  const std::string prefix_;
  const RemoveAllOptions options_;
  const Callback<RemoveAllResult> done_;
  RemoveAllResult so_far_;
};

}  // namespace

Result<RemoveAllResult> KeyValue::remove_all(StringViewArg prefix, RemoveAllOptions options) {
  return calls::wait_for<RemoveAllResult>(*driver_, [&](Callback<RemoveAllResult>&& done) {
    calls::inner_of(*this).async_remove_all(std::string(prefix), std::move(options),
                                            std::move(done));
  });
}

void KeyValue::async_remove_all(StringArg prefix, RemoveAllOptions options,
                                Callback<RemoveAllResult> done) {
  std::make_shared<PrefixRemoval>(*this, std::move(prefix), std::move(options),
                                  calls::or_dropped(std::move(done)))
      ->start();
}

}  // namespace cairn::kv
