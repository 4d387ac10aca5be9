// The places that the disk has failed to read (wal/read_retries.h). Each is reported with its file,
// and read again a few seconds later, so that an error that passes sets no data aside.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "kv/replica/roles.h"
#include "wal/read_retries.h"

namespace cairn::kv {

class BadPlaces {
 public:
  /// `disk` may be null. What an earlier run of the node has met there is forgotten.
  BadPlaces(Runtime& runtime, wal::ReadRetries* disk);

  /// Among several places, the later state of this list decides.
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
