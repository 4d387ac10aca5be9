// A write under conditions such as "If-Match: *" or a list of tags, at any feature level:
// look at the item, judge, and write only if it is still as it was seen.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "http/handlers/backend.h"
#include "http/routing/conditions.h"

namespace cairn::http {

/// `Outcome`: kv::PutResult or kv::RemoveResult. Lives until its callback is called.
template <class Outcome>
class CheckedWrite : public std::enable_shared_from_this<CheckedWrite<Outcome>> {
 public:
  using Write = std::function<void(kv::WriteOptions, kv::Callback<Outcome>)>;

  CheckedWrite(Backend& backend, std::string key, Conditions conditions, kv::WriteOptions options,
               Write write, kv::Callback<Outcome> done)
      : backend_(backend),
        key_(std::move(key)),
        conditions_(std::move(conditions)),
        options_(std::move(options)),
        write_(std::move(write)),
        done_(std::move(done)) {}

  void start() {
    const kv::ReadOptions look{.fence = options_.fence, .explain = options_.explain};
    backend_.get(key_, look, [self = this->shared_from_this()](kv::Result<kv::ReadResult> seen) {
      self->judge(seen);
    });
  }

 private:
  // Others may write this key meanwhile, each time.
  static constexpr int kTriesMax = 16;

  void judge(const kv::Result<kv::ReadResult>& seen) {
    if (!seen) {
      kv::Error error = seen.error();
      error.committed = kv::Committed::kNo;
      return done_(std::move(error));
    }
    const kv::Revision current = seen->item ? seen->item->mod_revision : 0;
    if (!conditions_.hold(current)) {
      kv::Error error(kv::Errc::kRevisionMismatch, {}, kv::Committed::kNo);
      error.revision = current;
      error.applied = seen->revision;
      error.timing = seen->timing;
      return done_(std::move(error));
    }
    expect_revision(options_, current);
    write_(options_, [self = this->shared_from_this()](kv::Result<Outcome> outcome) {
      self->settle(std::move(outcome));
    });
  }

  void settle(kv::Result<Outcome> outcome) {
    if (outcome || outcome.error().code != kv::Errc::kRevisionMismatch) {
      return done_(std::move(outcome));
    }
    if (++tries_ < kTriesMax) return start();
    done_(
        kv::Error(kv::Errc::kOverloaded, "others write this key all the time", kv::Committed::kNo));
  }

  Backend& backend_;
  const std::string key_;
  const Conditions conditions_;
  kv::WriteOptions options_;
  const Write write_;
  const kv::Callback<Outcome> done_;
  int tries_ = 0;
};

}  // namespace cairn::http
