// Tracks the file offsets that the disk has failed to read (wal/read_retries.h). Each is logged,
// and read again a few seconds later, so that a transient error quarantines no data.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "kv/node/replica/member/roles.h"
#include "wal/read_retries.h"

namespace cairn::kv {

class BadPlaces {
 public:
  /// `disk` may be null. Read errors that it recorded in an earlier run of the node are discarded.
  BadPlaces(Runtime& runtime, wal::ReadRetries* disk);

  /// Whether a read error was transient or persists. Of several errors, the highest value wins.
  enum class State { kNone, kPassed, kLasts, kUndecided };
  struct Verdict {
    State state = State::kNone;
    std::string what{};  // names the file and the offset
  };
  /// Judges the recent read errors of the files whose paths begin with `prefix`.
  [[nodiscard]] Verdict judge(std::string_view prefix);
  void tick();

 private:
  void read_again(const std::string& path, const wal::ReadRetries::Place& place);

  struct Known {
    Verdict verdict;
    Micros forgotten_at = Micros::max();
  };

  Runtime& runtime_;
  wal::ReadRetries* const disk_;
  std::map<std::string, Known> files_;
};

}  // namespace cairn::kv
