// Clients that ask for what the others never do: batches, previous items, frozen views, pages,
// counts, reads from a revision on, keys of repeats that are used again, and commands that they
// number themselves, as those of the native door do. Their keys are in one partition; at the end
// its log says what each answer should have been.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/oracles/model.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class Visitors {
 public:
  Visitors(World& world, const Plan& plan, Ledger& ledger)
      : world_(world), plan_(plan), ledger_(ledger) {}
  Visitors(const Visitors&) = delete;
  Visitors& operator=(const Visitors&) = delete;

  /// The cluster is founded. It has one partition, unless their number changes.
  void begin();
  void stop() { stopped_ = true; }
  /// What was answered, or done, wrongly.
  [[nodiscard]] std::vector<std::string> judge(const Models& models) const;
  /// Calls of all kinds that had a yes.
  [[nodiscard]] std::uint64_t succeeded() const { return succeeded_; }

  /// One call as its client saw it; a command that is sent again under its number is one.
  struct Visit {
    enum class Outcome { kUnknown, kYes, kNo } outcome = Outcome::kUnknown;
    const char* what = "";
    std::string who;                // for people
    std::vector<std::string> puts;  // values, each written once: all of them or none
    Time begin{0};
    raft::Index commit_at_begin = 0, commit_at_end = 0;
    bool fresh = true;      // sees all that was committed before it began
    Revision revision = 0;  // of a yes
    /// What else a yes says, against the state after entry `index`; "" or what is wrong.
    std::function<std::string(const Model& model, raft::Index index)> says;
  };
  /// "" or what is wrong.
  [[nodiscard]] static std::string judge(const Visit& visit, const Model& model);

 private:
  using VisitPtr = std::shared_ptr<Visit>;
  struct Visitor {
    NodeId at = 1;
    raft::Random random{0};
    Revision newest = 0;  // that it was told
    // Of pages: where the next one goes on.
    std::string cursor, last_key;
    bool reverse = false;
    // Of commands under its own numbers.
    std::uint64_t session = 0;  // 0: none is open
    std::uint64_t sequence = 0;
  };
  struct Numbered {
    Command command;
    int attempts = 0;
    bool maybe_done = false;
  };

  void next(std::size_t visitor, bool failed);
  void act(std::size_t visitor);
  VisitPtr begin_visit(std::size_t visitor, const char* what);
  std::string new_value(const VisitPtr& visit);
  [[nodiscard]] std::string pick_key(raft::Random& random) const;
  template <class T>
  void ended(std::size_t visitor, const VisitPtr& visit, const Call<T>& call) {
    if (!call.ok()) return end(visitor, visit, call.answer->error());
    visit->revision = (**call.answer).revision;
    end(visitor, visit, std::nullopt);
  }
  void end(std::size_t visitor, const VisitPtr& visit, const std::optional<Error>& error);

  void batch(std::size_t visitor);
  void put(std::size_t visitor);
  void remove(std::size_t visitor);
  void clear(std::size_t visitor);
  void repeat(std::size_t visitor);
  void repeat_with(std::size_t visitor, const std::string& key, const std::string& name,
                   const PutResult& first, const std::string& value);
  void number(std::size_t visitor);
  void open_session(std::size_t visitor, const VisitPtr& visit);
  void send(std::size_t visitor, const VisitPtr& visit, const std::shared_ptr<Numbered>& numbered);
  // visitors_reads.cc
  void read_recent(std::size_t visitor);
  void read_view(std::size_t visitor);
  void page(std::size_t visitor);
  void count(std::size_t visitor);

  World& world_;
  const Plan& plan_;
  Ledger& ledger_;
  std::string prefix_ = "visit/";  // of all their keys
  raft::GroupId group_ = 1;
  std::vector<Visitor> visitors_;
  std::vector<VisitPtr> visits_;
  std::uint64_t values_ = 0;
  std::uint64_t succeeded_ = 0;
  bool stopped_ = false;
};

}  // namespace cairn::kv::sim
