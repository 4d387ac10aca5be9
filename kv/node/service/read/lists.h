// Runs a paginated scan over its partitions, with all pages from one snapshot (ListMoment). The
// nodes that serve the first page pin their views, and the cursor names those nodes. If any pin is
// gone, the scan continues from a new snapshot of all partitions, so no page mixes two snapshots. A
// linearizable scan takes a second round, which advances all pins to one revision (list_cuts.h).
//
// A scan of the current state asks only the partitions that own keys. An empty partition receives
// keys only at a revision above their freeze in the source partition, which by then takes no new
// write at or below the scan's revision. So a watch from the scan's revision misses nothing.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/util/key_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/read/list_cuts.h"

namespace cairn::kv {

class Lists {
 public:
  /// Reads a partition's page from the current state, or at the revision that the request names.
  using ReadPage = std::function<void(ScanRequest, Micros, Callback<PageReply>)>;

  Lists(NodeRuntime& runtime, const Routes& routes, Reads& reads, ListCuts& cuts,
        ReadPage read_page)
      : runtime_(runtime),
        routes_(routes),
        reads_(reads),
        cuts_(cuts),
        read_page_(std::move(read_page)) {}

  using Readable = std::shared_ptr<const KeySet>;

  /// Says whether scan() must be given the user's `readable` keys, so that the readable parts of
  /// the range are all read from one snapshot.
  [[nodiscard]] static bool pins_parts(const ScanOptions& options, const KeySet& readable);
  /// Reads one page. With `readable` it pins the whole range, but reads only those keys.
  void scan(ScanOptions&& options, Micros deadline, Callback<ScanResult>&& done, Readable readable);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;

  void start(ScanOptions&& options, ListSize size, Micros deadline, Readable readable,
             Callback<ScanResult>&& done);
  void begin_moment(const JobPtr& job);
  void read_first_page(const JobPtr& job, std::size_t index, raft::GroupId group,
                       EngineView::Range range, Callback<PageReply> done);
  void cut_at_one_revision(const JobPtr& job, const EngineView::Range& range,
                           std::vector<PageReply> pages, Callback<std::vector<PageReply>> done);
  void resume_moment(const JobPtr& job);
  [[nodiscard]] PageSource pinned_pages(const JobPtr& job, Micros timeout);
  void read_pins(const JobPtr& job, Micros timeout, Callback<ScanResult> done);
  void answer(Job& job, ScanResult result);
  void finish(const Job& job);
  /// Returns `holder`, or kNobody if `holder` is this node. Reads takes kNobody to mean this node.
  [[nodiscard]] NodeNumber elsewhere(NodeNumber holder) const;

  NodeRuntime& runtime_;
  const Routes& routes_;
  Reads& reads_;
  ListCuts& cuts_;
  const ReadPage read_page_;
};

}  // namespace cairn::kv
