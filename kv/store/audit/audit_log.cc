#include "kv/store/audit/audit_log.h"

#include <algorithm>
#include <utility>

#include "kv/command/util/count_text.h"

namespace cairn::kv {
namespace {

/// Lines are collected for this long, so that a busy node seldom wakes the writer.
constexpr std::chrono::milliseconds kAuditGather{2};
constexpr std::chrono::milliseconds kAuditRetry{200};
constexpr std::chrono::seconds kAuditSyncAfter{1};

}  // namespace

AuditLog::AuditLog(AuditSeams seams, AuditOptions options, std::uint64_t node)
    : seams_(std::move(seams)), options_(std::move(options)), node_(node) {
  seams_.loop->post([this] { append_own("audit.start"); });
}

std::optional<Error> AuditLog::refusal() {
  if (!is_strict() || (failure_.empty() && !is_full())) return std::nullopt;
  ++refused_;
  Error error = failure_.empty()
                    ? Error(Errc::kOverloaded, "the audit log is behind: try again")
                    : Error(Errc::kFenced, "the audit log cannot be written: ask another node");
  error.retry_after_ms = static_cast<std::uint32_t>(kAuditRetry.count());
  return error;
}

void AuditLog::add_served(const AuditRecord& record) {
  if (is_strict())
    append(record);
  else
    add_refused(record);
}

void AuditLog::add_refused(const AuditRecord& record) {
  if (is_full())
    ++lost_;
  else
    append(record);
}

void AuditLog::append(const AuditRecord& record) {
  lines_ += append_audit_lines(gathered_, record, {seams_.clock->wall_ms(), node_, ++requests_});
  write_after(kAuditGather);
}

void AuditLog::append_own(const char* action) {
  AuditRecord record;
  record.act(action);
  append(record);
}

/// Adds a line that counts the missing requests, so that the log itself shows where it is
/// incomplete.
void AuditLog::append_gap() {
  if (lost_ == lost_told_ && refused_ == refused_told_) return;
  AuditRecord record;
  record.act("audit.gap")
      .number("lost", lost_ - std::exchange(lost_told_, lost_))
      .number("refused", refused_ - std::exchange(refused_told_, refused_));
  append(record);
}

// --- writing -----------------------------------------------------------------------------------

void AuditLog::write_after(std::chrono::microseconds delay) {
  if (std::exchange(write_due_, true)) return;
  seams_.clock->call_after(delay, [this] {
    fill_batch(std::exchange(sync_due_, false));
    seams_.writer->post([this] {
      write_batch();
      seams_.loop->post([this] {
        settle_batch();
        go_on();
      });
    });
  });
}

void AuditLog::fill_batch(bool syncs) {
  if (batch_.lines.empty())
    batch_.lines.swap(gathered_);
  else
    batch_.lines += gathered_;
  gathered_.clear();
  batch_.syncs = syncs;
  batch_.result = {};
  writing_ = true;
}

void AuditLog::write_batch() {
  if (!batch_.lines.empty()) batch_.result = seams_.sink->write(batch_.lines);
  if (batch_.syncs && batch_.result.error.empty()) batch_.result.error = seams_.sink->sync();
}

void AuditLog::settle_batch() {
  writing_ = false;
  const AuditSink::Written& result = batch_.result;
  batch_.lines.erase(0, result.bytes);
  bytes_written_ += result.bytes;
  unsynced_ = !batch_.syncs || !result.error.empty();
  if (!result.error.empty()) ++failures_;
  if (result.error == failure_) return;
  failure_ = result.error;
  if (failure_.empty()) return say(LogLine::Level::kInfo, "is written again", "audit_recovered");
  say(LogLine::Level::kError,
      "cannot be written (" + failure_ + "); " +
          (is_strict() ? "requests are refused" : "requests go on, and their lines may be lost"),
      "audit_failing");
}

void AuditLog::go_on() {
  write_due_ = false;
  if (!failure_.empty()) {
    sync_due_ = true;  // Only a sync that succeeds shows that the sink works again.
    return write_after(kAuditRetry);
  }
  append_gap();
  if (!gathered_.empty() || sync_due_) write_after(kAuditGather);
  if (!unsynced_ || std::exchange(sync_timer_set_, true)) return;
  seams_.clock->call_after(kAuditSyncAfter, [this] {
    sync_timer_set_ = false;
    sync_due_ = true;
    write_after({});
  });
}

void AuditLog::close() {
  write_due_ = true;  // Prevents timers, since there is no loop to set one on.
  if (writing_) settle_batch();
  append_gap();
  append_own("audit.stop");
  fill_batch(true);
  write_batch();
  settle_batch();
  if (const auto left = std::ranges::count(batch_.lines, '\n'); left > 0)
    say(LogLine::Level::kError, "has lost its last " + count_text(left, "line"), "audit_lost");
}

void AuditLog::say(LogLine::Level level, const std::string& text, const char* event) const {
  if (seams_.log) seams_.log({level, "the audit log " + text, event, node_});
}

void AuditLog::add_metrics(std::vector<Sample>& out) const {
  using Type = Sample::Type;
  const auto add = [&out](const char* name, std::uint64_t value, Type type, const char* help) {
    out.push_back({name, "", static_cast<double>(value), type, help});
  };
  add("cairn_audit_lines_total", lines_, Type::kCounter, "lines that were made for the audit log");
  add("cairn_audit_written_bytes_total", bytes_written_, Type::kCounter,
      "bytes that the audit log has taken");
  add("cairn_audit_queue_bytes", queued_bytes(), Type::kGauge, "bytes that wait to be written");
  add("cairn_audit_failing", failure_.empty() ? 0 : 1, Type::kGauge,
      "1 while the audit log cannot be written");
  add("cairn_audit_failures_total", failures_, Type::kCounter, "attempts to write it that failed");
  add("cairn_audit_lost_total", lost_, Type::kCounter,
      "requests whose audit lines were dropped because the queue was full");
  add("cairn_audit_refused_total", refused_, Type::kCounter,
      "requests that were refused because they could not be recorded");
}

}  // namespace cairn::kv
