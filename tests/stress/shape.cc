#include "tests/stress/shape.h"

#include <algorithm>
#include <cmath>
#include <sstream>

namespace cairn::stress {
namespace {

/// Only the history is smaller than a user's, so that it fills up within a run.
kv::Options draw_default_options(const RunShape& run, Dice& dice) {
  kv::Options options;
  options.feature_level = run.feature_level;
  if (run.nodes == 1) options.timeout = std::chrono::seconds{60};
  options.history_bytes_max = 16 * kMiB;
  if (!dice.one_in(3)) options.history = std::chrono::minutes{15};
  // The store keeps its events as etcd's clients need them. It neither binds nor dials the address.
  if (options.history != milliseconds{} && dice.one_in(2)) options.etcd = "127.0.0.1:1";
  return options;
}

/// One run in eight is sure to begin with a snapshot, so that even a brief test has one.
bool begins_with_snapshot(const RunShape& run) {
  return run.seed % 8 == 2;
}

/// Likewise for the log's archive, which needs default limits.
bool begins_with_archive(const RunShape& run) {
  return run.seed % 16 == 7;
}

/// Likewise for a long catch-up from the log.
bool begins_with_slow_return(const RunShape& run) {
  return run.seed % 32 == 14;
}

/// Each life of such a run lasts for a whole pass of the scrub. A start begins the next pass, which
/// would otherwise be ten minutes away.
bool follows_the_scrub(const RunShape& run) {
  return run.seed % 32 == 12;
}

bool is_brief(const RunShape& run) {
  return run.length < std::chrono::seconds{30};
}

void leave_undisturbed(LifeShape& life) {
  life.is_killed = false;
  life.slow_thread.clear();
  life.delay_one_in = 0;
  life.hold_max = {};
}

/// With a short log the scrub soon comes to its count. The writers end early, so that only the
/// store's own snapshots keep garbage.
void outlast_a_scrub(LifeShape& life) {
  leave_undisturbed(life);
  life.outlasts_a_scrub = true;
  life.writes_max = 10;
  life.options.history = std::chrono::minutes{15};
  life.options.memory_bytes = 128 * kMiB;
  life.options.segment_bytes = life.options.log_bytes_kept = kMiB;
}

void leave_to_lone_writer(LifeShape& life, Dice& dice) {
  leave_undisturbed(life);
  life.is_killed = !dice.one_in(6);
  life.options = {};
  life.options.memory_bytes = 32 * kMiB;
  life.options.segment_bytes = life.options.log_bytes_kept = 4 * kMiB;
  life.options.timeout = std::chrono::seconds{60};
  life.options.storage = kv::Storage::kBackgroundSync;
}

kv::Options draw_options(const RunShape& run, Dice& dice) {
  if (run.has_default_limits) return draw_default_options(run, dice);
  kv::Options options;
  options.feature_level = run.feature_level;
  options.memory_bytes = dice.among<std::uint64_t>({32, 32, 32, 64}) * kMiB;
  options.segment_bytes = dice.among<std::uint64_t>({64, 64, 256, 1024, 4096}) * kKiB;
  options.log_entries_kept = dice.among<std::uint64_t>({100, 10'000});
  options.log_bytes_kept = dice.among<std::uint64_t>({1, 8}) * kMiB;
  options.unflushed_entries_max = dice.among<std::uint64_t>({100, 2'000, 400'000});
  options.value_file_threshold = dice.among<std::uint64_t>({0, 100, 1024, 1024, 4096});
  options.compress = !dice.one_in(3);
  options.scrub_bytes_per_second = dice.among<std::uint64_t>({0, 4, 32}) * kMiB;
  options.history = dice.among<milliseconds>({milliseconds{0}, std::chrono::seconds{30}});
  options.history_bytes_max = 2 * kMiB;
  options.watch_bytes_max = dice.among<std::uint64_t>({0, 4, 16}) * kMiB;
  options.idempotency_window = std::chrono::minutes{3};
  options.timeout = std::chrono::seconds{run.nodes == 1 ? 60 : 5};
  if (run.nodes == 1 && dice.one_in(2)) options.storage = kv::Storage::kBackgroundSync;
  options.caller_syncs =
      run.nodes == 1 && options.storage == kv::Storage::kDurable && options.compress;
  return options;
}

bool is_long(Outage outage) {
  return outage == Outage::kLongAbsence || outage == Outage::kCutLink ||
         outage == Outage::kSlowReturn;
}

Outage choose_outage(const RunShape& run, bool is_first, Dice& dice) {
  using enum Outage;
  Outage outage = dice.among(
      {kLongAbsence, kCutLink, kNoSpace, kIoError, kDeletedLog, kFlippedBits, kFlippedBits});
  if (is_first && begins_with_snapshot(run)) outage = kShortAbsence;
  if (is_first && begins_with_archive(run)) outage = run.seed % 32 == 7 ? kLongAbsence : kCutLink;
  if (is_first && begins_with_slow_return(run)) outage = kSlowReturn;
  return is_long(outage) && (!run.has_default_limits || is_brief(run)) ? kShortAbsence : outage;
}

}  // namespace

std::uint64_t Dice::of_any_size(std::uint64_t low, std::uint64_t high) {
  const double share = static_cast<double>(below(1u << 20)) / (1u << 20);
  const double ratio = static_cast<double>(high + 1) / static_cast<double>(low);
  return std::min(high,
                  static_cast<std::uint64_t>(static_cast<double>(low) * std::pow(ratio, share)));
}

std::string Dice::noise(std::size_t bytes) {
  std::string out(bytes, '\0');
  for (char& byte : out) byte = static_cast<char>(next());
  return out;
}

/// Small data allow hundreds of lives, and large data fill several tables on three levels.
RunShape draw_run(std::uint64_t seed, std::size_t nodes) {
  Dice dice(seed);
  RunShape run{.seed = seed};
  const bool needs_long_log = begins_with_archive(run) || begins_with_slow_return(run);
  run.nodes = dice.one_in(4) || begins_with_snapshot(run) || needs_long_log ? 3 : 1;
  if (follows_the_scrub(run) || seed % 16 == 6) run.nodes = 1;
  if (nodes != 0) run.nodes = nodes;
  run.writers = dice.between(1, 4);
  run.key_bytes_max = dice.among<std::size_t>({9, 40, 400, 2000, 4096});
  run.value_bytes_max = dice.among<std::size_t>({16, 200, 3000, 3000, 20'000});
  const bool is_large = run.is_large();
  const std::uint64_t bytes = is_large ? dice.between(20, 80) * kMiB / run.nodes : 256 * kKiB;
  const std::uint64_t item_bytes = (run.key_bytes_max + run.value_bytes_max) / 2 + 70;
  run.keys = std::clamp<std::size_t>(bytes / item_bytes / run.writers, 64, 100'000);
  run.partitions = dice.among<std::uint32_t>({1, 1, 2, 4});
  run.feature_level = dice.one_in(5) ? 10 : 0;
  run.length = std::chrono::seconds{is_large ? 90 : 30};
  run.life_max = is_large ? milliseconds{60'000} : milliseconds{run.nodes == 1 ? 500 : 5'000};
  run.has_default_limits =
      (dice.one_in(3) && !begins_with_snapshot(run)) || needs_long_log || follows_the_scrub(run);
  if (needs_long_log || follows_the_scrub(run)) run.feature_level = 0;
  if (run.has_lone_writer()) {
    run.partitions = 1;
    run.length = std::chrono::seconds{15};
  }
  return run;
}

LifeShape draw_life(const RunShape& run, Dice& dice) {
  LifeShape life{.seed = dice.next(), .options = draw_options(run, dice)};
  const auto longest = static_cast<std::uint64_t>(run.life_max.count());
  life.length = milliseconds{dice.of_any_size(longest / 100, longest)};
  life.writes_max = dice.one_in(5) ? dice.of_any_size(1, 10) : UINT64_MAX;
  life.is_killed = dice.one_in(2);
  life.batch_max = dice.among<std::size_t>({4, 100, 1000, 1000});
  life.deletes_percent = dice.among<std::uint64_t>({5, 30, 50});
  life.reads_one_in = dice.among<std::uint64_t>({1, 4});
  life.work_percent = dice.among<std::uint64_t>({25, 400, 400});
  life.delay_one_in = dice.among<std::uint64_t>({0, 2, 10, 100});
  life.delay_us_max = life.delay_one_in * dice.among<std::uint64_t>({200, 3'000}) + 1;
  if (dice.one_in(4))
    life.slow_thread =
        dice.among({"-log", "-ldb", "-apply", "-read", "-scrub", "-compact", "-loop"});
  life.hold_max = milliseconds{dice.among({0, 50, 50, 100})};
  // Most lives with small data are very short, so that a run has many starts and stops.
  if (!run.is_large() && !dice.one_in(4)) {
    life.writes_max = dice.of_any_size(1, 30);
    if (life.hold_max != milliseconds{}) life.delay_one_in = 0;
  }
  life.shares_keys = life.writes_max == UINT64_MAX && life.seed % 2 == 0;
  if (follows_the_scrub(run) && run.nodes == 1 && run.has_default_limits && !is_brief(run))
    outlast_a_scrub(life);
  if (run.has_lone_writer()) leave_to_lone_writer(life, dice);
  return life;
}

void draw_hardships(const RunShape& run, bool is_first, LifeShape& life) {
  if (run.has_lone_writer()) return;
  Dice dice(life.seed + run.seed);
  life.damages_a_dead_value = run.nodes == 1 && is_first &&
                              life.options.history == milliseconds{} &&
                              life.options.value_file_threshold != 0;
  // With history, a table ends with a short key, and so adds little to the manifest.
  life.ages_the_manifest = !run.is_large() && run.nodes == 1 &&
                           life.options.history == milliseconds{} &&
                           (is_first ? run.seed % 16 == 0 : dice.one_in(60));
  if (run.nodes > 1 && (is_first || dice.one_in(4)))
    life.outage = choose_outage(run, is_first, dice);
  life.has_slow_client = is_first && (run.seed % 16 == 4 || run.seed % 16 == 10);
  if (life.outage == Outage::kNone && !life.has_slow_client && !life.damages_a_dead_value &&
      !life.ages_the_manifest)
    return;
  life.is_killed = false;
  life.slow_thread.clear();
  if (is_long(life.outage)) leave_undisturbed(life);  // It takes many writes.
}

std::string describe(const RunShape& run) {
  if (run.has_lone_writer())
    return "one writer with ordered loads, repeated scans and runs of puts";
  std::ostringstream text;
  text << "nodes " << run.nodes << ", writers " << run.writers << " with " << run.keys
       << " keys each, keys up to " << run.key_bytes_max << " bytes, values up to "
       << run.value_bytes_max << (run.has_default_limits ? ", default limits" : "");
  return text.str();
}

std::string describe(const LifeShape& life) {
  const kv::Options& options = life.options;
  std::ostringstream text;
  text << life.length.count() << " ms, " << (life.is_killed ? "killed" : "closed")
       << ", segments of " << options.segment_bytes << ", threshold "
       << options.value_file_threshold << ", history " << options.history.count()
       << " ms, delays at 1 in " << life.delay_one_in << ", holds of " << life.hold_max.count()
       << " ms, slow thread '" << life.slow_thread << "', outage " << static_cast<int>(life.outage)
       << (options.storage == kv::Storage::kDurable ? "" : ", synced in the background");
  return text.str();
}

}  // namespace cairn::stress
