#include "kv/sim/operators/reinstalls.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <format>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "kv/sim/world/random.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

class Reinstalls {
 public:
  Reinstalls(World& world, std::map<std::string, std::uint64_t>& probes)
      : world_(world), probes_(probes) {}

  void play() {
    world_.allow_rival_leaders(true);
    if (world_.nodes() == 1) grow();
    for (NodeId id = 1; id <= world_.nodes(); ++id) members_.insert(id);
    for (int act = 0; act < 3 && expect_whole_cluster(); ++act) reinstall();
    expect_whole_cluster();
  }

 private:
  enum class Comes { kEmpty, kAsLoneStore, kOnOldCopy };
  using Image = wal::MemoryFileSystem::Image;

  /// Peers call every two seconds, or three seconds later if their last call went unanswered.
  static constexpr Time kCalledWithin = std::chrono::seconds{6};
  static constexpr std::chrono::milliseconds kCallTimeout{700};
  static constexpr const char* kKey = "reinstalls";

  static std::string address(NodeId id) { return std::format("127.0.0.1:{}", 9000 + id); }

  void grow() {
    world_.crash(1, CrashKind::kProcess);
    before_growth_ = world_.disk(1).image();
    MemberChange change;
    for (std::uint64_t more = chance(chance_, 700) ? 2 : 1; more > 0; --more) {
      const NodeId id = world_.add_node();
      world_.set_address(id, address(id));
      world_.list_members(id, {1});
      change.add.push_back({id, address(id)});
    }
    world_.set_address(1, address(1));
    world_.start_all();
    for (const MemberChange& step : {change, MemberChange{.replicas = 3}})
      for (int attempt = 0; attempt < 20 && !is_taken(step); ++attempt)
        world_.run_for(std::chrono::seconds{1});
    ++probes_["reinstalls-in-grown-cluster"];
  }

  bool is_taken(const MemberChange& change) {
    const auto ask = [change](Node& node, const Callback<MemberPlan>& done) {
      node.change_members(change, done);
    };
    const Result<MemberPlan> plan = finish(world_.call<MemberPlan>(1, ask));
    return plan || plan.error().code == Errc::kUnchanged ||
           plan.error().code == Errc::kMemberExists;
  }

  void reinstall() {
    const NodeId id = before_growth_ && chance(chance_, 500) ? 1 : chance_.between(1, size());
    auto comes = chance(chance_, 500) ? Comes::kEmpty : Comes::kAsLoneStore;
    if (id == 1 && before_growth_ && chance(chance_, 400)) comes = Comes::kOnOldCopy;
    const bool has_list = chance(chance_, 500), is_cut_off = chance(chance_, 250);
    world_.crash(id, CrashKind::kProcess);
    const Image own = world_.disk(id).image();
    world_.disk(id).load(comes == Comes::kOnOldCopy ? *before_growth_ : Image{});
    if (comes == Comes::kAsLoneStore) run_alone(id);
    world_.list_members(id, has_list ? members_ : std::set<NodeId>());
    world_.run_for(Time(chance_.between(0, 3'000'000)));

    if (is_cut_off) world_.isolate(id);
    start(id);
    if (is_cut_off) {
      world_.run_for(std::chrono::seconds{5});
      world_.rejoin(id);
    }
    if (is_cut_off || (comes != Comes::kEmpty && !has_list)) world_.run_for(kCalledWithin);
    expect_one_store(id);
    if (chance(chance_, 400)) {
      world_.crash(id, CrashKind::kPower);
      start(id);
      expect_one_store(id);
    }

    const bool has_founded =
        comes == Comes::kAsLoneStore || (comes == Comes::kEmpty && is_cut_off && !has_list);
    if (has_founded) expect_way_back(id);
    ++probes_[has_founded ? "reinstalls-stopped" : "reinstalls-rejoined"];
    if (size() > 2 && !has_founded) return;
    world_.crash(id, CrashKind::kProcess);
    world_.disk(id).load(size() > 2 ? Image{} : own);
    start(id);
  }

  /// A package starts its node without peers.
  void run_alone(NodeId id) {
    world_.list_members(id, {});
    world_.set_address(id, "");
    start(id);
    expect(finish(world_.put(id, kKey, "alone")).has_value(),
           "a node without peers takes no write");
    world_.crash(id, CrashKind::kProcess);
    world_.set_address(id, address(id));
  }

  /// Calls the machine for longer than it may listen before it serves.
  void expect_one_store(NodeId id) {
    const Time end = world_.now() + std::chrono::seconds{5};
    while (world_.now() < end && world_.failures().empty()) {
      const auto read = finish(world_.get(id, kKey, {.timeout = kCallTimeout}));
      expect(!read || (read->item && read->item->value == newest_),
             std::format("node {} answers without the cluster's newest write", id));
      const std::string key = std::format("{}/{}", kKey, ++writes_);
      if (finish(world_.put(id, key, "", {.timeout = kCallTimeout}))) acknowledged_.push_back(key);
      world_.run_for(std::chrono::milliseconds{300});
    }
  }

  void expect_way_back(NodeId id) {
    const auto names_it = [](const std::string& reason) {
      return reason.contains("start this node with an empty directory");
    };
    expect(world_.running(id) && std::ranges::any_of(world_.node(id).not_ready_reasons(), names_it),
           std::format("node {} has a store of its own, and names no way back", id));
  }

  /// All nodes must serve, and have each acknowledged write. A new write becomes the newest.
  bool expect_whole_cluster() {
    const auto is_whole = [this] {
      const auto is_current = [this](NodeId id) {
        return world_.node(id).record() == newest_record(world_);
      };
      return world_.running().size() == size() && world_.all_ready() &&
             newest_record(world_).nodes.size() == size() && newest_record(world_).settled() &&
             std::ranges::all_of(members_, is_current);
    };
    for (int look = 0; look < 600 && world_.failures().empty() && !is_whole(); ++look)
      world_.run_for(std::chrono::milliseconds{100});
    if (!world_.failures().empty() || !expect(is_whole(), "the cluster does not become whole"))
      return false;
    for (const std::string& key : std::exchange(acknowledged_, {})) {
      const auto read = repeat([&] { return world_.get(chance_.between(1, size()), key); });
      expect(read && read->item, "the cluster lacks the acknowledged write of " + key);
    }
    newest_ = std::to_string(++writes_);
    return expect(repeat([this] { return world_.put(1, kKey, newest_); }).has_value(),
                  "the cluster takes no write");
  }

  void start(NodeId id) {
    expect(world_.start(id).has_value(), std::format("node {} does not start", id));
  }

  template <class Begin>
  auto repeat(const Begin& begin) -> decltype(begin()->answer)::value_type {
    auto result = finish(begin());
    for (int attempt = 0; attempt < 10 && !result; ++attempt) {
      world_.run_for(std::chrono::milliseconds{300});
      result = finish(begin());
    }
    return result;
  }

  template <class T>
  Result<T> finish(const CallPtr<T>& call) {
    world_.run_until([&] { return call->done(); }, std::chrono::seconds{30});
    return call->answer.value_or(Result<T>(Error(Errc::kTimeout)));
  }

  bool expect(bool holds, const std::string& otherwise) {
    if (!holds) world_.fail("TWO-STORES: " + otherwise);
    return holds;
  }

  [[nodiscard]] std::size_t size() const { return members_.size(); }

  World& world_;
  std::map<std::string, std::uint64_t>& probes_;
  raft::Random chance_ = world_.random("reinstalls");
  std::set<NodeId> members_;
  std::optional<Image> before_growth_;  // of node 1
  std::uint64_t writes_ = 0;
  std::string newest_;
  std::vector<std::string> acknowledged_;  // by the reinstalled machine
};

}  // namespace

void play_reinstalls(World& world, std::map<std::string, std::uint64_t>& probes) {
  Reinstalls(world, probes).play();
}

}  // namespace cairn::kv::sim
