// The reads of a transaction function at one revision, which writers cannot disturb. A list of all
// keys pins that revision for about a minute, also where no history is kept.
#pragma once

#include "cairn/kv/key_value.h"

namespace cairn::kv::calls {

/// Pins the present, and gives its revision.
void pin_revision(KeyValue& kv, const ReadOptions& options, Callback<Revision> done);

/// Answers a get or a list as a transaction would have at `options.revision`. It fails with
/// kCompacted if the pin is gone, or if rights hide a part of the list.
void read_pinned(KeyValue& kv, const TxnOp& read, const ReadOptions& options,
                 Callback<TxnOpResult> done);

}  // namespace cairn::kv::calls
