#include "kv/node/access/waiting_reads.h"

#include <utility>
#include <vector>

namespace cairn::kv {

void WaitingReads::guard(const Request& request, const Caller& who, std::stop_token& stop,
                         Callback<Reply>& done) {
  const std::uint64_t id = ++last_id_;
  Waiting& waiting = waiting_[id];
  waiting.request = request;
  waiting.who = who;
  waiting.done = std::move(done);
  if (stop.stop_possible())
    waiting.on_callers_stop.emplace(stop,
                                    [source = waiting.stop]() mutable { source.request_stop(); });
  stop = waiting.stop.get_token();
  done = [this, id](Result<Reply> result) { end(id, std::move(result)); };
}

void WaitingReads::end(std::uint64_t id, Result<Reply> result) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  const Callback<Reply> done = std::move(found->second.done);
  waiting_.erase(found);
  done(std::move(result));
}

void WaitingReads::review() {
  std::vector<std::pair<std::uint64_t, Error>> refused;
  for (auto& [id, waiting] : waiting_) {
    const Intent what{.kind = Intent::Kind::kRequest, .request = &waiting.request};
    std::optional<Error> refusal = rights_.refuse(what, waiting.who);
    if (!refusal) continue;
    refused.emplace_back(id, std::move(*refusal));
    // The request's handler is notified of the stop in a later turn of the event loop.
    waiting.stop.request_stop();
  }
  for (auto& [id, refusal] : refused) end(id, std::move(refusal));
}

}  // namespace cairn::kv
