#include "tools/lab/protocols/lock.h"

#include <string>
#include <string_view>

#include "tools/lab/protocol.h"

namespace cairn::lab::lock {

namespace {

constexpr NodeId kService = 1, kStorage = 2;

Time lease_length(const Pace& pace) {
  return pace.patience * 2;
}

std::string token_text(FencingToken token) {
  return "token " + std::to_string(token);
}

std::unique_ptr<AnyMachine> start_part(const Setup& setup) {
  if (setup.id == kService) return start<Service>(setup);
  return setup.id == kStorage ? start<Storage>(setup) : start<Worker>(setup);
}

std::optional<Finding> judge_updates(const Record& record) {
  std::int64_t increments = 0;
  for (const FactRecord& fact : record.facts) {
    if (std::string_view(fact.fact.what) != "counter") continue;
    if (fact.fact.subject == ++increments) continue;
    return Finding::at(fact, std::to_string(increments) +
                                 " increments were accepted, and the counter is " +
                                 std::to_string(fact.fact.subject));
  }
  return std::nullopt;
}

}  // namespace

void Service::step(NodeId from, const Message& message) {
  if (now() < lease_until_) return;
  lease_until_ = now() + lease_length(pace());
  send(from, Grant{++token_, std::get<Acquire>(message).asked});
  remark("grants node " + std::to_string(from) + " the lock for " +
         lab::describe(lease_length(pace())) + ", " + token_text(token_));
}

void Storage::step(NodeId from, const Message& message) {
  if (const auto* read = std::get_if<Read>(&message)) {
    if (admits(from, read->token)) send(from, Content{read->token, counter_});
    return;
  }
  const auto& write = std::get<Write>(message);
  if (!admits(from, write.token)) return;
  counter_ = write.counter;
  note("counter", static_cast<std::int64_t>(counter_), "");
  remark("stores " + std::to_string(counter_) + " for node " + std::to_string(from) + ", " +
         token_text(write.token));
  send(from, Written{});
}

/// Reads raise the fence too. Otherwise a late write could land between the next holder's read and
/// its write.
bool Storage::admits(NodeId from, FencingToken token) {
  if (token >= highest_ || wrong("no-fencing")) {
    highest_ = token;
    return true;
  }
  remark("refuses node " + std::to_string(from) + ": " + token_text(token) + " is older than " +
         token_text(highest_));
  return false;
}

void Worker::tick() {
  const Time first_try = pace().patience * 4 + pace().beat * id();
  if (done_ || now() < first_try || now() < lease_until_ || now() < asked_ + pace().beat) return;
  asked_ = now();
  send(kService, Acquire{asked_});
}

void Worker::step(NodeId, const Message& message) {
  if (std::holds_alternative<Written>(message)) done_ = true;
  if (done_) return;
  if (const auto* grant = std::get_if<Grant>(&message)) {
    token_ = grant->token;
    // A tenth is taken off because this clock may run slower than the service's.
    lease_until_ = grant->asked + lease_length(pace()) * 9 / 10;
    return send(kStorage, Read{token_});
  }
  const auto& content = std::get<Content>(message);
  if (content.token != token_ || now() >= lease_until_) return;
  remark("has read " + std::to_string(content.counter) + ", checks its lease: still valid");
  save();  // This stands for whatever takes time between the check and the write.
  send(kStorage, Write{token_, content.counter + 1});
}

Words describe(const Message& message) {
  struct Describe {
    Words operator()(const Acquire&) const { return {"acquire", "", true}; }
    Words operator()(const Grant& m) const { return {"grant", token_text(m.token)}; }
    Words operator()(const Read& m) const { return {"read", token_text(m.token)}; }
    Words operator()(const Content& m) const { return {"counter", std::to_string(m.counter)}; }
    Words operator()(const Write& m) const {
      return {"write", std::to_string(m.counter) + ", " + token_text(m.token)};
    }
    Words operator()(const Written&) const { return {"written", ""}; }
  };
  return std::visit(Describe{}, message);
}

}  // namespace cairn::lab::lock

namespace cairn::lab {

const Oracle kNoLostUpdate{"NO-LOST-UPDATE", "a counter equals the number of accepted increments",
                           lock::judge_updates};

std::vector<Protocol> lock_protocols() {
  Protocol protocol;
  protocol.name = "lock";
  protocol.title = "A lock with a lease and a fencing token";
  protocol.source =
      "Burrows: The Chubby Lock Service for Loosely-Coupled Distributed Systems (2006)";
  protocol.what =
      "Node 1 grants a lock, node 2 stores a counter, and each other node adds one to it.";
  protocol.promises = {&kNoLostUpdate};
  protocol.bears = {FaultKind::kPause, FaultKind::kSlowDisk, FaultKind::kSlowLinks,
                    FaultKind::kCut};
  protocol.mistakes = {{"no-fencing", "the storage trusts that whoever writes still holds the lock",
                        &kNoLostUpdate, 100}};
  protocol.start = lock::start_part;
  protocol.sizes = {4};
  protocol.serves = false;
  protocol.story = quiet_mesh();
  protocol.story->disk_sync = Time{80'000};
  return {protocol};
}

}  // namespace cairn::lab
