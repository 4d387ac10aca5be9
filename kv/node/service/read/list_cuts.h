// The second round of a scan or a snapshot over several partitions. The first round took a view of
// each partition at a different time. The second round advances each view to the revision chosen
// for all partitions, with the changes from the event log. Event loop only.
#pragma once

#include <memory>

#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/read/cut_view.h"
#include "kv/node/service/revisions/closed_revisions.h"
#include "kv/node/watch/event_log.h"

namespace cairn::kv {

class ListCuts {
 public:
  /// The part of one partition that a view shows.
  struct Frozen {
    raft::GroupId group = 0;
    KeyRange range{};
    std::shared_ptr<const EngineView> view{};
    Revision settled = 0;  // the view has all changes in `range` up to this revision
  };

  /// `log` is null until the node has opened its data.
  ListCuts(const LocalData& data, const std::shared_ptr<EventLog>& log, Reads& reads,
           ClosedRevisions& closed_revisions)
      : data_(data), log_(log), reads_(reads), closed_revisions_(closed_revisions) {}

  /// Returns the changes up to `revision`, which must not be below the view's last change. Fails
  /// with pin_is_gone() if the event log no longer has them, and with keys_moved() after a
  /// handover.
  void changes_upto(Frozen frozen, Revision revision, Micros deadline, Callback<LaterChanges> done);
  /// Advances a scan's pinned view to `request.fresh.revision`, and reads the page again unless it
  /// is unchanged.
  void advance(ScanRequest request, Micros deadline, Callback<PageReply> done);

 private:
  void read_changes(const Frozen& frozen, Revision revision, Micros deadline,
                    const Callback<LaterChanges>& done);

  const LocalData& data_;
  const std::shared_ptr<EventLog>& log_;
  Reads& reads_;
  ClosedRevisions& closed_revisions_;
};

}  // namespace cairn::kv
