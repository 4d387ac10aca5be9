#include "kv/repair/scrubber.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kv/cluster/identity/identity.h"
#include "kv/storage/database.h"
#include "kv/storage/manifest.h"
#include "kv/storage/table_check.h"

namespace cairn::kv {
namespace {

using std::chrono::microseconds;

constexpr microseconds kFirstPass = std::chrono::seconds{2};
constexpr microseconds kRest = std::chrono::minutes{10};
constexpr std::int64_t kReadBytes = 256 << 10;
constexpr std::size_t kCountBytes = 32 << 10;  // many more may be passed over for them
/// A count may keep deleted records on the disk up to this share of all tables. The share doubles
/// with the scrub's allowance of entries, so that a count ends at last under steady deletes.
constexpr std::uint64_t kKeptGarbageShare = 16;
constexpr std::uint64_t kKeptGarbageBytesMin = 1u << 20;
constexpr int kTimeShare = 16;
constexpr microseconds kTimeCreditMax = microseconds{std::chrono::seconds{1}} / kTimeShare;

/// What a look at one file gave, carried home.
struct Look {
  std::vector<std::string> names;
  std::uint64_t bytes = 0;
  std::string fault;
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

struct Scrubber::Counting {
  raft::GroupId group = 0;
  std::shared_ptr<Engine> engine;
  std::uint64_t applied_before = 0;  // of all groups: the database keeps whatever is overwritten
  std::uint64_t deleted_before = 0;  // bytes that can be reclaimed in spite of the count
  std::vector<raft::GroupId> all_groups;
  std::uint64_t table_bytes = 0;      // of those
  std::unique_ptr<StateView> moment;  // gone before the engine
  StateView::Count sum;
  bool failed = false;
};

void Scrubber::stop() {
  rate_ = 0;
  counting_.reset();
  segment_.reset();
}

void Scrubber::tick(microseconds now) {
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
    phase_ = Phase::kIdentity;
  }
  if (counting_ && !busy_) end_costly_count();
  step();
}

void Scrubber::step() {
  if (busy_ || rate_ == 0 || credit_ <= 0 || time_credit_ <= microseconds{0}) return;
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
      [look, files = &files_, dir = dir_] {
        const auto identity = Identity::look(*files, dir);
        if (!identity && identity.error().code == Errc::kCorrupt)
          look->fault = dir + "/" + identity.error().detail;
      },
      [this, look] {
        phase_ = Phase::kLog;
        last_segment_ = final_segment_ = 0;
        while (const auto next = data_.log_segment(final_segment_))
          final_segment_ = next->sequence();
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
        // What the disk refuses to give is not known to be damaged; the next pass looks again.
        const auto read = segment->go_on(bytes, &look->fault);
        look->bytes = read ? *read : 0;
      },
      [this, look] {
        if (look->bytes == 0) segment_.reset();
        if (!look->fault.empty()) found(look->fault);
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
          if (is_scrubbed(name)) look->names.push_back(engine + '/' + name);
      },
      [this, look] {
        tables_ = std::move(look->names);
        phase_ = Phase::kTables;
        step();
      });
}

void Scrubber::step_table() {
  if (tables_.empty()) {
    phase_ = Phase::kValues;
    if (const auto engine = data_.shared_engine())
      value_files_ = engine->database().value_files().names();
    return step();
  }
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, files = &files_, path = tables_.back()] {
        const auto fault = check(*files, path, &look->bytes);
        // What the disk refuses to give is not known to be damaged; the next pass looks again.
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
      [this, look] {
        busy_ = false;
        if (!look->fault.empty()) found(look->fault);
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
    return step();
  }
  const auto look = std::make_shared<Look>();
  elsewhere(
      [look, engine, files = &files_, path = dir_ + "/engine/" + value_files_.back()] {
        if (const auto size = files->file_size(path)) look->bytes = *size;
        const auto fault = engine->check_value_file(path);
        if (fault && !fault->unread && !fault->unneeded) look->fault = fault->describe(path);
      },
      [this, look] {
        if (!look->fault.empty() && !std::exchange(has_flushed_, true)) {
          busy_ = true;
          return data_.flush_engine([this](bool /*flushed*/) { busy_ = false; });
        }
        has_flushed_ = false;
        value_files_.pop_back();
        if (!look->fault.empty()) found(look->fault);
        spent(look->bytes);
      });
}

void Scrubber::step_items() {
  if (!counting_) {
    if (groups_.empty()) {
      phase_ = Phase::kResting;
      patience_ = std::exchange(gave_up_, false) ? 2 * patience_ : patience_min_;
      ++counters_.passes;
      return;
    }
    counting_ = std::make_shared<Counting>();
    counting_->group = groups_.back();
    counting_->all_groups = hooks_.groups_to_count();
    counting_->engine = data_.shared_engine();
    const EngineMetrics metrics = counting_->engine->metrics();
    counting_->applied_before = metrics.applied_entries;
    const GarbageMetrics& garbage = metrics.garbage;
    counting_->deleted_before =
        garbage.deleted_bytes - std::min(garbage.deleted_bytes, garbage.unflushed_bytes);
    groups_.pop_back();
  }
  const std::uint64_t before = counting_->sum.bytes;
  const auto work = [now = counting_] {
    if (!now->moment) {
      auto taken = now->engine->state_view(now->group);
      if (taken) now->moment = std::move(*taken);
      for (const raft::GroupId group : now->all_groups)
        now->table_bytes += now->engine->table_bytes(group);
    }
    now->failed = !now->moment || !now->moment->count(now->sum, kCountBytes);
  };
  // What comes home owns no engine: it may lie there until the node has gone.
  elsewhere(work, [this, mine = std::weak_ptr(counting_), before] {
    const auto now = mine.lock();
    if (!now || now != counting_) return step();
    if (now->failed || now->sum.after.empty()) {
      counting_.reset();
      if (!now->failed) counted(*now);
    } else {
      end_costly_count();
    }
    spent(now->sum.bytes - before);
  });
}

void Scrubber::end_costly_count() {
  const EngineMetrics metrics = counting_->engine->metrics();
  const std::uint64_t growth = patience_ / patience_min_;
  const std::uint64_t kept_max =
      growth * std::max(counting_->table_bytes / kKeptGarbageShare, kKeptGarbageBytesMin);
  if (metrics.applied_entries <= counting_->applied_before + patience_ &&
      metrics.garbage.deleted_bytes <= counting_->deleted_before + kept_max &&
      metrics.value_files.retired_bytes <= kept_max)
    return;
  counting_.reset();
  gave_up_ = true;
  ++counters_.given_up;
}

void Scrubber::counted(const Counting& all) {
  StateBuckets by = all.moment->buckets();
  for (std::size_t i = 0; i < by.size(); ++i) by[i] ^= all.sum.buckets[i];
  if (by == StateBuckets{}) return;
  ++counters_.finds;
  hooks_.records_differ(all.group, *all.moment, by);
}

void Scrubber::spent(std::uint64_t bytes) {
  counters_.bytes += bytes;
  credit_ -= static_cast<std::int64_t>(bytes);
  step();
}

void Scrubber::found(const std::string& what) {
  ++counters_.finds;
  hooks_.scrub_found(what);
}

}  // namespace cairn::kv
