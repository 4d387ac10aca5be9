// The reads of a transaction function at one revision, which writers cannot disturb. An unfinished
// paginated scan of all keys pins that revision for about a minute, even where no history is kept.
#pragma once

#include <optional>
#include <vector>

#include "cairn/kv/key_value.h"

namespace cairn::kv::calls {

struct Pin {
  Revision revision = 0;
  std::optional<ScanOptions> last_page{};  // ends the pinning scan; unset if it had only one page
};

void pin_present(const KeyValue& kv, const ReadOptions& options, Callback<Pin> done);

/// Unpins the revision by finishing its scan, so it does not evict the snapshots of running scans.
void release_pin(const KeyValue& kv, Pin pin);

/// Answers one or more gets and lists at `options.revision`, all at the same time. It fails with
/// kCompacted if that revision is no longer kept, or if rights hide a part of a list.
void read_past(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
               Callback<std::vector<TxnOpResult>> done);

/// Like read_past(), but an unchanged item shows what is left of its ttl, as in a transaction.
void read_pinned(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
                 Callback<std::vector<TxnOpResult>> done);

/// Like read_pinned(), but fails with kTxnConflict if the results have changed since that revision.
void read_unchanged(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
                    Callback<std::vector<TxnOpResult>> done);

}  // namespace cairn::kv::calls
