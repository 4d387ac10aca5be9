// The errors that reads end with, here or on another node.
#pragma once

#include "cairn/kv/error.h"
#include "kv/command/codec/moved.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

[[nodiscard]] inline Error error_of(ReadIndexResult result) {
  switch (result) {
    case ReadIndexResult::kNoLeader:
    case ReadIndexResult::kOk:
      return no_leader();
    case ReadIndexResult::kTimeout:
      return Error(Errc::kTimeout, "no quorum confirmed the read in time");
    case ReadIndexResult::kOverloaded:
      return overloaded("too many reads are waiting");
  }
  return Error(Errc::kInternal);
}

[[nodiscard]] inline Error engine_error(const boost::system::error_code& code) {
  if (code == EngineError::kMoved) return keys_moved();
  return Error(Errc::kIo, "the engine could not read: " + code.message());
}

[[nodiscard]] inline Error view_error(const boost::system::error_code& code, const EngineView& view,
                                      raft::GroupId group) {
  if (code == EngineError::kNotReached)
    return Error(Errc::kBadRequest, "revision is of the future: the partition has not reached it");
  if (code != EngineError::kCompacted) return engine_error(code);
  Error error(Errc::kCompacted,
              "revision is older than the history that is kept, or a restore or recovery lost it");
  error.revision = view.oldest_revision(group);
  return error;
}

/// The error for a read that took too long in a healthy cluster. Error::retry_after_ms
/// distinguishes it from a timeout for lack of a quorum.
[[nodiscard]] inline Error read_too_slow() {
  return try_again(Errc::kTimeout,
                   "the partition was not read in time: allow more, ask for less, or count by a "
                   "prefix that ends with '/'",
                   100);
}

/// The error for a request that needs a single-partition cluster too soon after a merge to one.
[[nodiscard]] inline Error emptied_partitions_remain() {
  return Error(Errc::kCrossPartition,
               "the emptied partitions are still in use: try again when their leases have ended "
               "and the windows of history and watches have passed since the merge");
}

}  // namespace cairn::kv
