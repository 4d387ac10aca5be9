// Answers a watch that begins with the present items (WatchOptions::initial). Each request brings
// one page of a list, and its cursor holds all that the next request needs, on any node.
//
// The items are those of one revision, the base, and the changes follow from there. If the list
// cannot stay at that moment, because its pin is gone or rights cut it into parts, items that are
// newer than the base are left out, and the initial batches go on with the changes up to the newest
// revision that a page has seen. Either way they add up to one state, and no event comes twice.
#pragma once

#include "cairn/kv/events.h"
#include "cairn/kv/request.h"
#include "kv/access/filters.h"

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

/// `scan` must list with the caller's rights.
void read_initial_items(const InitialItemsNeeds& parts, EventsRequest&& asked, ScanFunction scan,
                        Callback<Reply>&& done);

}  // namespace cairn::kv
