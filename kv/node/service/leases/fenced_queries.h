// Gets and scans that carry a fencing token. A lock's holder must see what all earlier holders
// wrote, so such a read is linearizable whatever consistency it asks for.
#pragma once

#include <string>

#include "cairn/kv/item.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/service/leases/prerequisites.h"
#include "kv/node/service/read/queries.h"

namespace cairn::kv {

class FencedQueries {
 public:
  FencedQueries(Ticker& ticker, Prerequisites& prerequisites, Queries& queries)
      : ticker_(ticker), prerequisites_(prerequisites), queries_(queries) {}

  void get(std::string&& key, ReadOptions options, Callback<ReadResult>&& done);
  void scan(ScanOptions&& options, Callback<ScanResult>&& done, Lists::Readable readable);

 private:
  Ticker& ticker_;
  Prerequisites& prerequisites_;
  Queries& queries_;
};

}  // namespace cairn::kv
