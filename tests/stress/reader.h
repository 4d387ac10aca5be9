// Reads the keys of one model in every way that the store offers, and checks each answer. It runs
// on the thread of that model's writer, between its writes.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "cairn/kv/store.h"
#include "tests/stress/model.h"
#include "tests/stress/nodes.h"

namespace cairn::stress {

class Reader {
 public:
  Reader(const Site& site, const LifeShape& life, Nodes& nodes, Model& model, Dice& dice)
      : site_(site), life_(life), nodes_(nodes), model_(model), dice_(dice) {}

  /// Takes over the outcome of the last life, and returns a revision that has all its writes.
  kv::Revision recover();
  /// It must be told of every write.
  void expect_events(std::span<const Change> changes);
  /// Makes one read. The model's last write has `revision`.
  void read(kv::Revision revision);
  /// Checks all keys on the replicas of every node.
  void check_replicas();
  /// Checks all that the open snapshots show and the watch owes, and ends them.
  void finish();

 private:
  /// A snapshot with an iterator, and the model as it was then.
  struct HeldView {
    std::shared_ptr<kv::Store> store;
    kv::Snapshot snapshot;
    kv::Iterator iterator;
    std::vector<Entry> entries;
    kv::Revision revision = 0;
    std::int64_t ends_at_ms = 0;
  };

  void get();
  void list();
  void open_view(kv::Revision revision);
  void read_view(HeldView& view, KeySpan span);
  void step_iterator(HeldView& view);
  void read_past(const HeldView& view);
  void read_events();
  void back_up_and_restore();

  [[nodiscard]] kv::Result<kv::Snapshot> snapshot_of(kv::Store& store) const;
  [[nodiscard]] KeySpan draw_span();
  /// Reads the span page by page, and compares it with `entries`.
  using Scan = std::function<kv::Result<kv::ScanResult>(const kv::ScanOptions&)>;
  kv::Result<void> check_pages(const Scan& scan, KeySpan span, std::span<const Entry> entries,
                               const char* what);
  /// The restart of its node ends a snapshot or a watch, and nothing else may.
  void require_restart(const kv::Result<void>& outcome, const char* what) const;

  const Site& site_;
  const LifeShape& life_;
  Nodes& nodes_;
  Model& model_;
  Dice& dice_;
  std::list<HeldView> views_;
  std::optional<kv::Watch> watch_;
  std::map<std::size_t, std::deque<Entry>> owed_events_;  // by key
  kv::Revision last_event_ = 0;
};

}  // namespace cairn::stress
