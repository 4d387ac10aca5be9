// Gets and lists that carry a fence. The holder of a lock reads to see what all earlier holders
// wrote, so such a read is linearizable whatever it asks for.
#pragma once

#include <string>

#include "cairn/kv/item.h"
#include "kv/node/prerequisites.h"
#include "kv/node/queries.h"
#include "kv/node/ticker.h"
#include "kv/replica/routes.h"

namespace cairn::kv {

class FencedQueries {
 public:
  FencedQueries(Ticker& ticker, const Routes& routes, Prerequisites& prerequisites,
                Queries& queries)
      : ticker_(ticker), routes_(routes), prerequisites_(prerequisites), queries_(queries) {}

  void get(std::string&& key, ReadOptions options, Callback<ReadResult>&& done);
  void scan(ScanOptions&& options, Callback<ScanResult>&& done);

 private:
  Ticker& ticker_;
  const Routes& routes_;
  Prerequisites& prerequisites_;
  Queries& queries_;
};

}  // namespace cairn::kv
