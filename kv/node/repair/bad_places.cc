#include "kv/node/repair/bad_places.h"

#include <memory>

namespace cairn::kv {
namespace {

constexpr Micros kReadAgainAfter = std::chrono::seconds{5};
/// How long the verdict on a read error is kept: long enough for the nodes to repair one after
/// another, but not so long that it is applied to much later damage.
constexpr Micros kVerdictLasts = std::chrono::minutes{5};

}  // namespace

BadPlaces::BadPlaces(Runtime& runtime, wal::ReadRetries* disk) : runtime_(runtime), disk_(disk) {
  if (disk_ != nullptr) (void)disk_->take_bad_places();
}

void BadPlaces::tick() {
  if (disk_ == nullptr) return;
  std::erase_if(files_,
                [this](const auto& file) { return file.second.forgotten_at < runtime_.now(); });
  for (const auto& bad : disk_->take_bad_places()) {
    if (files_.size() >= wal::ReadRetries::kBadPlacesMax && !files_.contains(bad.first)) continue;
    Known& known = files_[bad.first];
    if (known.verdict.state >= State::kLasts) continue;
    known = {{State::kUndecided,
              bad.first + " at " + std::to_string(bad.second.offset) + ": " + wal::kBadPlaceText}};
    runtime_.log(LogLine::Level::kWarning, known.verdict.what);
    runtime_.after(kReadAgainAfter, [this, bad] { read_again(bad.first, bad.second); });
  }
}

void BadPlaces::read_again(const std::string& path, const wal::ReadRetries::Place& place) {
  const auto lasts = std::make_shared<bool>();
  runtime_.run(
      Worker::kScrub,
      [lasts, disk = disk_, path, place] { *lasts = disk->is_still_bad(path, place); },
      [this, lasts, path] {
        Known& known = files_.at(path);
        known.verdict.state = *lasts ? State::kLasts : State::kPassed;
        known.forgotten_at = runtime_.now() + kVerdictLasts;
      });
}

BadPlaces::Verdict BadPlaces::judge(std::string_view prefix) {
  tick();
  Verdict worst;
  for (const auto& [path, known] : files_)
    if (path.starts_with(prefix) && known.verdict.state > worst.state) worst = known.verdict;
  return worst;
}

}  // namespace cairn::kv
