#include "kv/node/repair/scrubber.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kv/cluster/identity/identity.h"
#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "kv/node/repair/state_count.h"

namespace cairn::kv {
namespace {

using std::chrono::microseconds;

constexpr microseconds kFirstPass = std::chrono::seconds{2};
constexpr microseconds kRest = std::chrono::minutes{10};
constexpr std::int64_t kReadBytes = 256 << 10;
constexpr microseconds kSavePlaceEvery = std::chrono::seconds{5};
constexpr int kTimeShare = 16;
constexpr microseconds kTimeCreditMax = microseconds{std::chrono::seconds{1}} / kTimeShare;

/// What a look at one file gave, carried home.
struct Look {
  std::vector<std::string> names;
  std::uint64_t bytes = 0;
  std::string fault;
  std::optional<ScrubPlace> place;
};

std::optional<FileFault> check(wal::FileSystem& files, const std::string& path,
                               std::uint64_t* bytes) {
  const auto file = files.open(path, wal::OpenMode::kRead);
  if (!file) return std::nullopt;  // it went meanwhile
  if (const auto size = (*file)->size()) *bytes = *size;
  if (is_table(path)) return check_table(**file);
  return is_manifest(path) ? read_manifest(**file).fault : read_current(**file).fault;
}

bool is_scrubbed(const std::string& name) {
  return is_table(name) || is_manifest(name) || name == "CURRENT";
}

}  // namespace

void Scrubber::stop() {
  rate_ = 0;
  counting_.reset();
  segment_.reset();
}

void Scrubber::tick(microseconds now, bool disk_is_low) {
  disk_is_low_ = disk_is_low;
  if (rate_ == 0) return;
  if (last_ == microseconds{0}) {
    last_ = now;
    next_pass_ = now + kFirstPass;
  }
  const microseconds passed = std::min<microseconds>(now - last_, std::chrono::seconds{1});
  last_ = now;
  time_credit_ = std::min(time_credit_ + passed / kTimeShare, kTimeCreditMax);
  const auto rate = static_cast<std::int64_t>(rate_);
  credit_ = std::min<std::int64_t>(credit_ + passed.count() * (rate / 1'000) / 1'000,
                                   std::max(rate, kReadBytes));
  if (phase_ == Phase::kResting) {
    if (now < next_pass_) return;
    next_pass_ = now + kRest;
    next_save_ = now + kSavePlaceEvery;
    phase_ = Phase::kIdentity;
  }
  if (counting_ && !busy_) end_costly_count();
  step();
}

void Scrubber::step() {
  if (busy_ || rate_ == 0) return;
  const bool has_place = phase_ > Phase::kIdentity && phase_ >= resumed_.phase;
  if (has_place && last_ >= next_save_ && save_place()) return;
  if (credit_ <= 0 || time_credit_ <= microseconds{0}) return;
  switch (phase_) {
    case Phase::kResting:
      return;
    case Phase::kIdentity:
      return step_identity();
    case Phase::kLog:
      return step_log();
    case Phase::kTables:
      return step_table();
    case Phase::kValues:
      return step_value_file();
    case Phase::kItems:
      return step_items();
  }
}

void Scrubber::elsewhere(std::function<void()> work, std::function<void()> done) {
  busy_ = true;
  runtime_.run(Worker::kScrub, std::move(work),
               [this, began = runtime_.now(), done = std::move(done)] {
                 busy_ = false;
                 time_credit_ -= runtime_.now() - began;
                 done();
               });
}

void Scrubber::step_identity() {
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, files = &files_, dir = dir_, is_first = counters_.passes == 0] {
        if (is_first) look->place = load_scrub_place(*files, dir);
        const auto identity = Identity::look(*files, dir);
        if (!identity && identity.error().code == Errc::kCorrupt)
          look->fault = dir + "/" + identity.error().detail;
      },
      [this, look] {
        phase_ = Phase::kLog;
        last_segment_ = final_segment_ = 0;
        while (const auto next = data_.log_segment(final_segment_))
          final_segment_ = next->sequence();
        if (look->place) {
          resumed_ = saved_ = *look->place;
          gave_up_ = resumed_.gave_up;
          must_count_ = resumed_.must_count;
          last_segment_ = resumed_.phase > Phase::kLog ? final_segment_ : resumed_.number;
        }
        if (!look->fault.empty()) {
          ++counters_.finds;
          hooks_.identity_found(look->fault);
        }
        step();
      });
}

void Scrubber::step_log() {
  if (!segment_ && last_segment_ < final_segment_) segment_ = data_.log_segment(last_segment_);
  if (!segment_) return list_tables();
  last_segment_ = segment_->sequence();
  const auto look = std::make_shared<Look>();
  const auto bytes = static_cast<std::uint64_t>(std::min(credit_, kReadBytes));
  elsewhere(
      [look, bytes, segment = segment_] {
        // A failure of the whole disk is no damage; the next pass looks again.
        const auto read = segment->go_on(bytes, &look->fault);
        look->bytes = read ? *read : 0;
      },
      [this, look] {
        if (look->bytes == 0) segment_.reset();
        if (!look->fault.empty()) found(look->fault, dir_ + "/wal/");
        spent(look->bytes);
      });
}

void Scrubber::list_tables() {
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, files = &files_, engine = dir_ + "/engine"] {
        const auto names = files->list(engine);
        if (!names) return;
        for (const std::string& name : *names)
          if (is_scrubbed(name)) look->names.push_back(name);
      },
      [this, look] {
        tables_ = std::move(look->names);
        phase_ = Phase::kTables;
        skip_checked(tables_);
        step();
      });
}

void Scrubber::step_table() {
  if (tables_.empty()) {
    phase_ = Phase::kValues;
    if (const auto engine = data_.shared_engine())
      value_files_ = engine->database().value_files().names();
    skip_checked(value_files_);
    return step();
  }
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, files = &files_, path = dir_ + "/engine/" + tables_.back()] {
        const auto fault = check(*files, path, &look->bytes);
        // A failure of the whole disk is no damage; the next pass looks again.
        if (fault && !fault->unread) look->fault = path;
      },
      [this, look] {
        tables_.pop_back();
        if (!look->fault.empty()) return look_again(look->fault);
        spent(look->bytes);
      });
}

/// What was being written or removed in that moment is no find.
void Scrubber::look_again(const std::string& path) {
  busy_ = true;
  const auto look = std::make_shared<Look>();
  runtime_.run(
      Worker::kCompaction,
      [look, files = &files_, path] {
        const auto fault = check(*files, path, &look->bytes);
        if (fault && !fault->unread) look->fault = fault->describe(path);
      },
      [this, look, path] {
        busy_ = false;
        if (!look->fault.empty()) found(look->fault, path);
        spent(look->bytes);
      });
}

/// A damaged file is checked again after a flush, since the write buffer may hold the deletion of
/// the damaged value.
void Scrubber::step_value_file() {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (value_files_.empty() || !engine) {
    phase_ = Phase::kItems;
    groups_ = hooks_.groups_to_count();
    std::ranges::sort(groups_);
    if (resumed_.phase == Phase::kItems)
      std::erase_if(groups_, [this](raft::GroupId group) { return group > resumed_.number; });
    return step();
  }
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, engine, files = &files_, path = dir_ + "/engine/" + value_files_.back()] {
        if (const auto size = files->file_size(path)) look->bytes = *size;
        const auto fault = engine->database().check_value_file(path);
        if (fault && !fault->unread && !fault->unneeded) look->fault = fault->describe(path);
      },
      [this, look] {
        if (!look->fault.empty() && !std::exchange(has_flushed_, true)) {
          busy_ = true;
          return data_.flush_engine([this](bool /*flushed*/) { busy_ = false; });
        }
        has_flushed_ = false;
        const std::string path = dir_ + "/engine/" + value_files_.back();
        value_files_.pop_back();
        if (!look->fault.empty()) found(look->fault, path);
        spent(look->bytes);
      });
}

void Scrubber::step_items() {
  if (!counting_) {
    if (groups_.empty()) return end_pass();
    counting_ = std::make_shared<StateCount>(data_.shared_engine(), groups_.back());
    groups_.pop_back();
  }
  // What comes home owns no engine: it may lie there until the node has gone.
  const auto done = [this, before = counting_->bytes()] {
    busy_ = false;
    if (!counting_) return;
    const std::uint64_t bytes = counting_->bytes() - before;
    if (counting_->next() == StateCount::Next::kDone)
      counted(*std::exchange(counting_, nullptr));
    else if (counting_->next() == StateCount::Next::kFailed)
      counting_.reset();
    else
      end_costly_count();
    spent(bytes);
  };
  if (counting_->next() == StateCount::Next::kRead)
    return elsewhere([count = counting_] { count->step(); }, done);
  busy_ = true;
  data_.on_engine(
      [weak = std::weak_ptr(counting_)](Engine& /*engine*/) {
        if (const auto count = weak.lock()) count->step();
      },
      done);
}

void Scrubber::end_costly_count() {
  const bool must_end = disk_is_low_ || counting_->is_over_limit();
  if (!must_end && (must_count_ || !counting_->is_costly(patience_))) return;
  counting_.reset();
  gave_up_ = true;
  ++counters_.given_up;
}

void Scrubber::counted(const StateCount& count) {
  const StateBuckets by = count.difference();
  if (by == StateBuckets{}) return;
  ++counters_.finds;
  has_found_ = true;
  hooks_.records_differ(count.group(), count.view(), by);
}

void Scrubber::end_pass() {
  phase_ = Phase::kResting;
  must_count_ = std::exchange(gave_up_, false);
  has_found_ = false;
  resumed_ = {};
  ++counters_.passes;
  save_place();
}

/// Files and groups are taken from the last to the first, so those that come later do not prolong a
/// pass.
ScrubPlace Scrubber::place() const {
  ScrubPlace place{phase_, gave_up_, must_count_};
  if (phase_ == Phase::kLog) place.number = last_segment_ - (segment_ ? 1 : 0);
  if (phase_ == Phase::kTables && !tables_.empty()) place.file = tables_.back();
  if (phase_ == Phase::kValues && !value_files_.empty()) place.file = value_files_.back();
  if (phase_ == Phase::kItems && (counting_ || !groups_.empty()))
    place.number = counting_ ? counting_->group() : groups_.back();
  return place;
}

/// The saved place stays before a find, so that a restart finds it again.
bool Scrubber::save_place() {
  next_save_ = last_ + kSavePlaceEvery;
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (has_found_ || place() == saved_ || !engine || engine->highest_level() < kEighthLevel)
    return false;
  saved_ = place();
  elsewhere([files = &files_, dir = dir_, saved = saved_] { save_scrub_place(*files, dir, saved); },
            [this] { step(); });
  return true;
}

void Scrubber::skip_checked(std::vector<std::string>& names) const {
  std::ranges::sort(names);
  if (resumed_.phase > phase_) names.clear();
  if (resumed_.phase == phase_)
    names.erase(std::ranges::upper_bound(names, resumed_.file), names.end());
}

void Scrubber::spent(std::uint64_t bytes) {
  counters_.bytes += bytes;
  credit_ -= static_cast<std::int64_t>(bytes);
  step();
}

void Scrubber::found(const std::string& what, const std::string& path) {
  ++counters_.finds;
  has_found_ = true;
  hooks_.scrub_found(what, path);
}

}  // namespace cairn::kv
