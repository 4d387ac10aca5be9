#include "kv/schedule/change_queue.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "kv/host/store_backup_ledger.h"
#include "kv/requests/health.h"
#include "kv/util/hex.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kChangeFileBytes = 64u << 20;
constexpr std::chrono::seconds kShipHangsAfter{30};
constexpr int kShipDoublingsMax = 10;
constexpr std::chrono::milliseconds kShipRetryMin{1000}, kShipRetryMax{10'000};
constexpr std::chrono::seconds kRoomMeasuredEvery{10};
/// Change files leave a tenth of their disk to the store's growth, but no more than this.
constexpr std::uint64_t kGrowthRoomMax = std::uint64_t{1} << 30;

/// Revisions run ahead of the date after a restore.
std::uint64_t date_of_change(Revision revision, std::uint64_t date_ms) {
  const auto made_ms = time_of(revision).time_since_epoch() / std::chrono::milliseconds{1};
  return std::min(static_cast<std::uint64_t>(made_ms), date_ms);
}

}  // namespace

ChainPosition ChangeQueue::shipped() const {
  return closed_.empty() ? next_ : closed_.front().begin;
}

std::uint64_t ChangeQueue::oldest_ms() const {
  if (!closed_.empty()) return closed_.front().oldest_ms;
  return open_ ? open_->oldest_ms : 0;
}

bool ChangeQueue::is_stuck() const {
  return !last_ship_ ||
         (shipping_.valid() && Clock::now() - ship_began_ > kShipHangsAfter + plan_.changes_every);
}

std::string ChangeQueue::part_path() const {
  return plan_.dir + "/.cairn-" + padded_hex(cluster_) + "-node" +
         std::to_string(store_.node_id()) + ".changes.part";
}

void ChangeQueue::drop_open() {
  open_.reset();
  (void)files_.remove(part_path());
}

void ChangeQueue::enqueue(const ChangeHeader& header, std::uint64_t bytes,
                          std::uint64_t oldest_ms) {
  const std::string path = std::filesystem::absolute(plan_.dir) / change_file_name(header);
  if (plan_.ship) closed_.push_back({path, next_, bytes, oldest_ms});
  next_ = {header.upto, header.upto};
}

void ChangeQueue::skip_to(ChainPosition place, std::uint64_t date_ms) {
  drop_open();
  next_ = place;
  for (const ChangeHeader& named : list_change_files(plan_.dir, cluster_)) {
    if (named.after > next_.after || named.upto <= next_.quiet) continue;
    const std::string path = plan_.dir + '/' + change_file_name(named);
    const Result<ChangeHeader> whole = read_change_file(files_, path);
    const auto bytes = files_.file_size(path);
    if (whole && bytes && change_file_name(*whole) == change_file_name(named))
      enqueue(named, *bytes, date_of_change(next_.quiet, date_ms));
  }
}

Result<void> ChangeQueue::make_room(Revision shipped_upto) {
  std::uint64_t waiting = open_ ? open_->writer.bytes() : 0;
  for (const Closed& file : closed_) waiting += file.bytes;
  if (!closed_.empty() && waiting >= plan_.unshipped_bytes_max)
    return Error(Errc::kDiskFull, health::size_text(waiting) + " of them wait to be shipped");
  if (!room_ || Clock::now() - room_measured_ > kRoomMeasuredEvery) {
    if (const auto made = files_.create_directories(plan_.dir); !made)
      return backup_io_error("create " + plan_.dir, made.error());
    room_.emplace(store_, plan_.dir);
    room_measured_ = Clock::now();
    std::error_code unknown;
    const std::uint64_t capacity = std::filesystem::space(plan_.dir, unknown).capacity;
    spared_bytes_ = backup_status_of(store_).bytes + std::min(capacity / 10, kGrowthRoomMax);
  }
  if (room_->takes(spared_bytes_)) return {};
  // The copies of shipped files give way, oldest first.
  for (const ChangeHeader& named : list_change_files(plan_.dir, cluster_)) {
    if (!plan_.ship || named.upto > shipped_upto) break;
    (void)files_.remove(plan_.dir + '/' + change_file_name(named));
    log_backup_event(store_, LogLine::Level::kWarning,
                     plan_.dir + " is short of space, so shipped change files are removed from it",
                     "backup_changes_removed");
    if (room_->takes(spared_bytes_)) return {};
  }
  return room_->refusal();
}

Result<void> ChangeQueue::add(std::span<const SavedChange> changes, Revision upto,
                              std::uint64_t date_ms, bool has_access_control) {
  if (!open_ && changes.empty()) {
    next_.quiet = std::max(next_.quiet, upto);
    return {};
  }
  if (!open_) {
    auto file = files_.open(part_path(), wal::OpenMode::kCreateTruncate);
    if (!file) return backup_io_error("create " + part_path(), file.error());
    open_.emplace(Open{ChangeFileWriter(std::move(*file)),
                       date_of_change(changes.front().change.revision, date_ms)});
  }
  for (const SavedChange& saved : changes) {
    if (const auto written = open_->writer.add(saved); !written) {
      drop_open();
      return backup_io_error("write " + part_path(), written.error());
    }
  }
  open_->upto = std::max(open_->upto, upto);
  open_->date_ms = date_ms;
  open_->has_access_control |= has_access_control;
  return {};
}

/// A file grows while others wait, so that a slow `ship` gets fewer and larger ones.
bool ChangeQueue::is_due(std::uint64_t date_ms) const {
  if (!open_) return false;
  const std::chrono::milliseconds age(date_ms - std::min(date_ms, open_->oldest_ms));
  return open_->writer.bytes() >= std::min(kChangeFileBytes, plan_.unshipped_bytes_max) ||
         (closed_.empty() &&
          (age >= plan_.changes_every || Clock::now() - open_->since >= plan_.changes_every));
}

Result<void> ChangeQueue::close() {
  if (!open_) return {};
  Open file = *std::exchange(open_, std::nullopt);
  const ChangeHeader header{cluster_, next_.after, file.upto, file.date_ms,
                            file.has_access_control};
  Result<void> done;
  if (const auto written = file.writer.finish(header); !written)
    done = backup_io_error("write " + part_path(), written.error());
  else if (const auto whole = read_change_file(files_, part_path()); !whole)
    done = whole.error();
  else
    done = name_backup_file(store_, part_path(), plan_.dir, change_file_name(header));
  done ? enqueue(header, file.writer.bytes(), file.oldest_ms) : drop_open();
  return done;
}

const Result<void>& ChangeQueue::ship() {
  if (shipping_.valid()) {
    // The limit doubles with each attempt, so that a file gets through a slow link in the end.
    if (Clock::now() - ship_began_ > (kShipHangsAfter + plan_.changes_every) * (1 << hangs_) &&
        stop_.request_stop())
      hangs_ = std::min(hangs_ + 1, kShipDoublingsMax);
    if (shipping_.wait_for(std::chrono::seconds{0}) != std::future_status::ready) return last_ship_;
    last_ship_ = shipping_.get();
    if (last_ship_) {
      closed_.pop_front();
      hangs_ = 0;
    } else if (const auto there = files_.exists(closed_.front().path); there && !*there) {
      // Somebody has removed the file, so its changes are read again.
      drop_open();
      next_ = closed_.front().begin;
      for (const Closed& file : std::exchange(closed_, {})) (void)files_.remove(file.path);
    }
  }
  const auto rest = std::clamp(plan_.changes_every, kShipRetryMin, kShipRetryMax);
  if (!last_ship_ && Clock::now() - ship_began_ < rest) return last_ship_;
  if (closed_.empty()) return last_ship_ = {};
  ship_began_ = Clock::now();
  stop_ = std::stop_source();
  shipping_ = std::async(std::launch::async, ship_file, std::cref(plan_), closed_.front().path,
                         stop_.get_token());
  return last_ship_;
}

}  // namespace cairn::kv
