// A forwarder whose leaders and clock are in the test's hands.
#pragma once

#include <gtest/gtest.h>

#include "kv/node/replica/routing/forwarder.h"
#include "tests/kv/replica/fake_roles.h"

namespace cairn::kv::forwarding {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline constexpr raft::GroupId kGroup = 4;

struct Sent {
  raft::NodeId to = 0;
  Command command;
  std::function<void(Result<Answer>, raft::NodeId)> done;
};

class ForwarderTest : public ::testing::Test, protected test::FakeRoles {
 protected:
  // What becomes of one write.
  struct Outcome {
    std::optional<Result<Answer>> result;
    int answers = 0;
    bool ended() const { return answers > 0; }
    bool yes() const { return ended() && result->has_value() && !(*result)->error; }
    Committed committed() const { return result->error().committed; }
    Errc code() const { return result->error().code; }
  };
  using Write = std::shared_ptr<Outcome>;

  Write write(const std::string& key, Micros timeout = seconds(5),
              std::function<void()> then = {}) {
    Command command;
    command.operations.push_back({Operation::Kind::kPut, key, value_});
    command.idempotency_key = idempotency_key_;
    auto outcome = std::make_shared<Outcome>();
    forwarder_.submit(kGroup, std::move(command), now_ + timeout,
                      [outcome, then = std::move(then)](Result<Answer> r) {
                        outcome->result = std::move(r);
                        ++outcome->answers;
                        if (then) then();
                      });
    return outcome;
  }
  /// The oldest message not answered yet.
  Sent take() {
    EXPECT_FALSE(sent_.empty());
    if (sent_.empty()) return {};
    Sent s = std::move(sent_.front());
    sent_.erase(sent_.begin());
    return s;
  }
  static void answer(const Sent& s, Answer a = {}) { s.done(std::move(a), s.to); }
  static void refuse(const Sent& s, Errc code, Committed committed = Committed::kNo) {
    s.done(Error(code, {}, committed), s.to);
  }
  void open_session() {
    (void)write("first");
    answer(take());
    answer(take());
  }
  void pass(Micros time) {
    for (const Micros end = now_ + time; now_ < end;) {
      now_ += milliseconds(20);
      forwarder_.tick();
    }
  }

  Micros now() const override { return now_; }
  std::uint64_t random() override { return ++random_; }
  raft::NodeId leader_of(raft::GroupId) const override { return leader_; }
  raft::NodeId any_member(raft::GroupId, unsigned attempt) const override {
    return members_.empty() ? raft::kNobody : members_[attempt % members_.size()];
  }
  void redirected(raft::GroupId, raft::NodeId node, raft::NodeId leader) override {
    if (leader_ == node) leader_ = leader;
  }
  bool send_write(raft::NodeId to, raft::GroupId group, const std::string& command, Micros,
                  std::function<void(Result<Answer>, raft::NodeId)> done) override {
    EXPECT_EQ(group, kGroup);
    if (!reachable_) return false;
    if (inline_refusal_) {
      ++inline_refusals_;
      done(*inline_refusal_, to);
      return true;
    }
    sent_.push_back({to, *decode_command(command), std::move(done)});
    return true;
  }

  Micros now_ = seconds(100);
  std::uint64_t random_ = 70;
  raft::NodeId leader_ = 2;
  std::vector<raft::NodeId> members_{2, 3};
  bool reachable_ = true;
  std::string value_ = "v";
  std::string idempotency_key_;
  std::optional<Error> inline_refusal_;
  int inline_refusals_ = 0;
  std::vector<Sent> sent_;
  Forwarder forwarder_{*this, *this};
};

}  // namespace cairn::kv::forwarding
