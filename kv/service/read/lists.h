// Reads a list over its partitions, page after page at one moment. The nodes that serve the first
// page pin the views that they read, and the cursor names those nodes. If any pin is gone, the list
// goes on at a new moment in all partitions, so that no page mixes two moments. A linearizable list
// takes a second round, which brings all its pins to one revision (list_cuts.h).
//
// A list of the present asks only the partitions that own keys. An empty partition gets keys only
// at a revision above their giver's freeze, and the giver has closed the list's revision before
// that. So a watch from the list's revision misses nothing.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/key_set.h"
#include "kv/node/peers/feature_levels.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/replica/reads.h"
#include "kv/replica/routes.h"
#include "kv/replica/rpc.h"
#include "kv/replica/scans.h"
#include "kv/service/read/list_cuts.h"

namespace cairn::kv {

class Lists {
 public:
  /// Reads a partition's page at the present, or at the revision that the request names.
  using ReadPage = std::function<void(ScanRequest, Micros, Callback<PageReply>)>;

  Lists(NodeRuntime& runtime, const Routes& routes, const FeatureLevels& levels, Reads& reads,
        ListCuts& cuts, ReadPage read_page)
      : runtime_(runtime),
        routes_(routes),
        levels_(levels),
        reads_(reads),
        cuts_(cuts),
        read_page_(std::move(read_page)) {}

  using Readable = std::shared_ptr<const KeySet>;

  /// Says whether scan() must be given the user's `readable` keys, so that the readable parts of
  /// the range are all read at one moment.
  [[nodiscard]] bool pins_parts(const ScanOptions& options, const KeySet& readable) const;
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
  /// Returns `holder`, or kNobody if that is this node, which is how Reads names it.
  [[nodiscard]] NodeNumber elsewhere(NodeNumber holder) const;

  NodeRuntime& runtime_;
  const Routes& routes_;
  const FeatureLevels& levels_;
  Reads& reads_;
  ListCuts& cuts_;
  const ReadPage read_page_;
};

}  // namespace cairn::kv
