// Answers a watch that begins with the current items (WatchOptions::initial). Each request returns
// one page of a scan, and its cursor holds all that the next request needs, on any node.
//
// The items are those of one revision, the base, and the changes follow from there. The scan may
// lose that snapshot, because its pin is gone or rights split the range. In that case items newer
// than the base are omitted, and the initial batches continue with the changes up to the newest
// revision that a page has seen. Either way the batches add up to one state, without duplicates.
#pragma once

#include "cairn/kv/events.h"
#include "cairn/kv/request.h"
#include "kv/node/access/filters.h"

namespace cairn::kv {

class Membership;
class NodeRuntime;
class Queries;
class Routes;
class Ticker;
class Watches;

struct InitialItemsNeeds {
  NodeRuntime& runtime;
  Ticker& ticker;
  const Membership& membership;
  const Routes& routes;
  Queries& queries;
  Watches& watches;
};

/// Says whether the watch has yet to be given all of its initial items.
[[nodiscard]] bool awaits_initial_items(const WatchOptions& watch);

/// Answers with the watch's next batch of initial items. `scan` must use the caller's rights.
void read_initial_items(const InitialItemsNeeds& parts, EventsRequest&& asked, ScanFunction scan,
                        Callback<Reply>&& done);

}  // namespace cairn::kv
