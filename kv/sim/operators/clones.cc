#include "kv/sim/operators/clones.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/offline/addresses.h"
#include "kv/sim/world/random.h"

namespace cairn::kv::sim {
namespace {

class Clones final : public Observer {
 public:
  explicit Clones(World& world) : world_(world) { world_.observe(this); }
  Clones(const Clones&) = delete;
  Clones& operator=(const Clones&) = delete;
  ~Clones() override { world_.dismiss(this); }

  void play() {
    if (!expect(are_ready(1, originals_), "the cluster is not ready")) return;
    copy_machines();
    if (chance(chance_, 700)) expect(takes_write(1, "original"), "the cluster takes no write");
    for (const auto& [original, clone] : clones_)
      expect(world_.start(clone).has_value(), "a clone does not start");
    world_.run_for(std::chrono::seconds{3});
    if (moved_) restart_an_original();
    for (const auto& [original, clone] : clones_) expect_idle(clone);
    expect(are_ready(1, originals_) && takes_write(1, "original"),
           "the cluster has stopped serving");
    if (moved_ && clones_.size() == originals_) separate();
    for (const auto& [original, clone] : clones_) world_.crash(clone, CrashKind::kProcess);
    // Wait: a member may still hold a clone's hello, and would admit the clone if the original
    // ended now.
    world_.run_for(std::chrono::seconds{2});
    world_.allow_rival_leaders(false);
  }

  void on_node(const NodeEvent& event) override {
    if (event.kind == NodeEvent::Kind::kDistrusts && event.node <= originals_)
      world_.fail("CLONE: node " + std::to_string(event.node) +
                  " gives up its data: " + std::string(event.detail));
  }
  void on_sent(const FrameSent& event) override {
    expect((event.from > originals_) == (event.to > originals_), "a clone speaks with a member");
  }

 private:
  static std::string clone_address(NodeId id) { return "127.0.0.1:" + std::to_string(9500 + id); }

  void copy_machines() {
    const bool all = chance(chance_, 500);
    const NodeId certain = chance_.between(1, originals_);
    for (NodeId id = 1; id <= originals_; ++id) addresses_.push_back({id, clone_address(id)});
    for (NodeId id = 1; id <= originals_; ++id) {
      if (!chance(chance_, 300) && !all && id != certain) continue;
      const Options& original = world_.options_of(id);
      clones_[id] = moved_
                        ? world_.add_clone(id, clone_address(id), clone_address(id), addresses_)
                        : world_.add_clone(id, clone_address(id), original.peer, original.cluster);
    }
  }

  /// Restarts an original. A clone at another address must not take its place meanwhile.
  void restart_an_original() {
    const NodeId id = chance_.between(1, originals_);
    world_.crash(id, CrashKind::kProcess);
    world_.run_for(std::chrono::seconds{3});
    expect(world_.start(id).has_value(), "an original does not start");
  }

  void expect_idle(NodeId clone) {
    expect(!takes_write(clone, "clone", 1), "a clone takes a write");
    if (!expect(world_.running(clone), "a clone has ended")) return;
    const std::vector<std::string> reasons = world_.node(clone).not_ready_reasons();
    expect(!reasons.empty(), "a clone is ready");
    const auto former = world_.disk(clone).exists(world_.options_of(clone).data_dir + "/former");
    expect(former && !*former, "a clone has set its data aside");
    if (!moved_ || reasons.empty()) return;
    expect(!finish(world_.get(clone, "clones", {.consistency = Consistency::kEventual})),
           "a clone serves a read");
    for (const char* way : {"member update", "separate cluster"})
      expect(reasons.front().find(way) != std::string::npos, "a clone says " + reasons.front());
  }

  void separate() {
    world_.allow_rival_leaders(true);
    std::vector<NodeId> waiting;
    for (const auto& [original, clone] : clones_) waiting.push_back(clone);
    while (!waiting.empty()) {
      std::swap(waiting[chance_.next() % waiting.size()], waiting.back());
      const NodeId clone = waiting.back();
      waiting.pop_back();
      world_.crash(clone, CrashKind::kProcess);
      const auto changed =
          change_addresses(world_.disk(clone), {world_.options_of(clone).data_dir}, addresses_);
      expect(changed && world_.start(clone), "a clone does not take its new addresses");
      // The other clones still have the originals' addresses, so they must stay idle when this
      // clone calls.
      world_.run_for(std::chrono::seconds{2});
      for (const NodeId other : waiting) expect_idle(other);
    }
    const NodeId first = clones_.begin()->second;
    if (!expect(are_ready(first, first + originals_ - 1) && takes_write(first, "clone"),
                "the clones form no cluster"))
      return;
    const auto read = finish(world_.get(1, "clones"));
    expect(read && read->item && read->item->value == "original",
           "a clone's write is in the cluster");
  }

  bool are_ready(NodeId first, NodeId last) {
    const auto all = [&] {
      for (NodeId id = first; id <= last; ++id) {
        if (!world_.running(id)) return false;
        const NodeStatus status = world_.node(id).status();
        if (!status.not_ready.empty() || !std::ranges::all_of(status.peers, &PeerStatus::up))
          return false;
      }
      return true;
    };
    for (int look = 0; look < 300 && !all(); ++look) world_.run_for(std::chrono::milliseconds{100});
    return all();
  }

  bool takes_write(NodeId at, const std::string& value, int attempts = 5) {
    const WriteOptions options{.timeout = std::chrono::milliseconds{1'500}};
    for (; attempts > 0; --attempts)
      if (finish(world_.put(at, "clones", value, options))) return true;
    return false;
  }

  template <class T>
  Result<T> finish(const CallPtr<T>& call) {
    world_.run_until([&] { return call->done(); }, std::chrono::seconds{30});
    return call->answer.value_or(Result<T>(Error(Errc::kTimeout)));
  }

  bool expect(bool holds, const std::string& otherwise) {
    if (!holds) world_.fail("CLONE: " + otherwise);
    return holds;
  }

  World& world_;
  raft::Random chance_ = world_.random("clones");
  const NodeId originals_ = world_.nodes();
  const bool moved_ = chance(chance_, 500);
  std::vector<kv::Member> addresses_;
  std::map<NodeId, NodeId> clones_;  // by original
};

}  // namespace

void play_clones(World& world) {
  Clones(world).play();
}

}  // namespace cairn::kv::sim
