// A double for all roles of a node. A test overrides what its subject should use; any other call
// fails the test.
#pragma once

#include <stdexcept>
#include <string>

#include "kv/node/replica/member/roles.h"

namespace cairn::kv::test {

class FakeRoles : public Runtime,
                  public PeerCalls,
                  public Leaders,
                  public LocalReplicas,
                  public LocalData {
 public:
  Micros now() const override { unexpected(__func__); }
  std::uint64_t random() override { unexpected(__func__); }
  void log(LogLine::Level, std::string) override { unexpected(__func__); }
  void after(Micros, std::function<void()>) override { unexpected(__func__); }
  void run(Worker, std::function<void()>, std::function<void()>) override { unexpected(__func__); }
  bool try_request(NodeNumber, net::Channel, RequestKind, std::string, Micros, Replied) override {
    unexpected(__func__);
  }
  bool send_bulk(raft::NodeId, const net::PeerMessage&) override { unexpected(__func__); }
  bool bulk_has_room(raft::NodeId) const override { unexpected(__func__); }
  bool is_connected(const ClusterNode&) const override { unexpected(__func__); }
  NodeNumber leader_of(raft::GroupId) const override { unexpected(__func__); }
  NodeNumber any_member(raft::GroupId, unsigned) const override { unexpected(__func__); }
  void redirected(raft::GroupId, NodeNumber, NodeNumber) override { unexpected(__func__); }
  bool left_behind(raft::GroupId) const override { unexpected(__func__); }
  bool send_write(NodeNumber, raft::GroupId, const std::string&, Micros, Written) override {
    unexpected(__func__);
  }
  Replica* find(raft::GroupId) const override { unexpected(__func__); }
  const Replicas& all() const override { unexpected(__func__); }
  std::shared_ptr<Engine> shared_engine() const override { unexpected(__func__); }
  void on_engine(std::function<void(Engine&)>, std::function<void()>) override {
    unexpected(__func__);
  }
  void flush_engine(std::function<void(bool)>) override { unexpected(__func__); }
  raft::Index hold_apply(raft::GroupId) override { unexpected(__func__); }
  void raise_apply(raft::GroupId, raft::Index) override { unexpected(__func__); }
  void release_apply(raft::GroupId) override { unexpected(__func__); }
  void reset_log(raft::GroupId, const raft::SnapshotMeta&, std::function<void()>) override {
    unexpected(__func__);
  }
  std::unique_ptr<wal::SegmentCheck> log_segment(std::uint64_t) const override {
    unexpected(__func__);
  }
  bool has_room(raft::GroupId, std::uint64_t) override { unexpected(__func__); }

 private:
  [[noreturn]] static void unexpected(const char* call) {
    throw std::logic_error(std::string("unexpected call of ") + call);
  }
};

}  // namespace cairn::kv::test
