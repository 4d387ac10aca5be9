// These workloads send requests that span partitions. Their keys have no {tag} to keep them in one
// partition, and their answers are checked against one model of the whole cluster.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/cluster_model.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

class SpanningWorkload : public Workload {
 protected:
  /// Returns what is wrong, or an empty string.
  using ClusterCheck = std::function<std::string(const ClusterModel& model)>;

  SpanningWorkload(Scene& scene, const char* oracle, const std::string& folder, std::size_t actors,
                   std::initializer_list<const char*> probes);

  /// Checks properties of the whole history, after the checks of the single answers.
  virtual void judge_cluster(const ClusterModel&) {}
  void expect_of_cluster(const Span& span, ClusterCheck check);

  /// Makes a random write, usually to several partitions, and schedules the actor's next action.
  void write_anywhere(Actor& actor);
  [[nodiscard]] KeyArea& area() { return areas().front(); }
  /// Returns the revision of each key's newest put by write_anywhere() that was answered.
  [[nodiscard]] const std::map<std::string, Revision>& newest_puts() const { return newest_puts_; }
  /// Says whether the cluster has served a request that needs all partitions.
  [[nodiscard]] bool has_spanned() const { return has_spanned_; }
  void note_spanned() { has_spanned_ = true; }
  /// Makes such a request, and schedules the actor's next action.
  void span_all_partitions(Actor& actor);

  /// Checks that `seen` is the state of the range at the revision.
  [[nodiscard]] static std::string check_state(const ClusterModel& model, const KeyRange& range,
                                               Revision revision, std::span<const Item> seen);
  /// Checks that the revision includes every change of the range that was answered before the call.
  [[nodiscard]] static std::string check_present(const ClusterModel& model, const Span& span,
                                                 const KeyRange& range, Revision revision);

 private:
  void judge_together(const Models& models) final;
  [[nodiscard]] bool excuses(const Span& span, const Error& error) const final;
  template <class T>
  void await_puts(Actor& actor, const char* what, const CallPtr<T>& call,
                  std::vector<std::string> keys, bool spans_all = false);

  std::vector<std::pair<Span, ClusterCheck>> cluster_checks_;
  std::map<std::string, Revision> newest_puts_;
  bool has_spanned_ = false;
};

/// Checks that `events` are exactly the changes of the range after `after` and up to `until`.
[[nodiscard]] std::string check_merged_events(const ClusterModel& model, const WatchOptions& watch,
                                              const KeyRange& range, Revision after, Revision until,
                                              std::vector<kv::Event> events);

std::unique_ptr<Workload> make_spanning_transaction_workload(Scene& scene);
std::unique_ptr<Workload> make_spanning_read_workload(Scene& scene);
std::unique_ptr<Workload> make_spanning_watch_workload(Scene& scene);
std::unique_ptr<Workload> make_spanning_lease_workload(Scene& scene);
std::unique_ptr<Workload> make_library_transaction_workload(Scene& scene);
std::unique_ptr<Workload> make_library_holder_workload(Scene& scene);
std::unique_ptr<Workload> make_library_watcher_workload(Scene& scene);

}  // namespace cairn::kv::sim
