// Clients of a cluster whose wall clocks are wrong by up to a year. The short retention windows
// must last as configured, in true time. A read by time must be right or refused. A minority of
// wrong clocks, or a brief jump, must change neither revisions nor the backup schedule.
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// This long after the faults, the clocks are right and every node follows them.
constexpr Time kDatesAreRight = seconds{13};
/// History may outlast its window by this much, since only a few revisions have their time stored.
constexpr Time kHistoryLate = seconds{6};
constexpr std::size_t kReadsByTime = 4;

std::chrono::system_clock::time_point true_date(Time time) {
  return std::chrono::system_clock::time_point(milliseconds{SimClock::kWallStartMs} + time);
}

class ClockWorkload final : public Workload {
 public:
  explicit ClockWorkload(Scene& scene)
      : Workload(scene, "CLOCK", "clock", 8,
                 {"clock-repeats-replayed", "clock-keys-expired", "clock-past-kept",
                  "clock-past-expired", "clock-reads-by-time", "clock-reads-by-time-refused",
                  "clock-revisions-ahead", "clock-backups"}) {}

 private:
  /// A write with an idempotency key that was answered.
  struct Keyed {
    KeyArea* area = nullptr;
    std::string key, value;
    Span span{};
    Revision revision = 0;
  };

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    if (actor.number > 1) return write_keyed(actor, area);
    const bool dates_are_right =
        scene().healed_at && world().now() > *scene().healed_at + kDatesAreRight;
    if (actor.number == 1 && (dates_are_right || plan().calm)) return list_by_time(actor, area);
    if (actor.number == 1 && plan().dates_hold()) return claim_backup(actor, area);
    scribble(actor, area);
  }

  [[nodiscard]] Time window() const { return plan().options.idempotency_window; }
  /// Says whether both calls are in one Raft term. A group's log time pauses only between leaders.
  [[nodiscard]] bool has_one_term(const Span& first, const Span& last) const {
    const auto term = [&](raft::Index index) {
      return scene().ledger.entry(first.group, index).entry.term;
    };
    // Clamp to the log's size: the ledger learns of a commit just before it gets the entries.
    raft::Index end = last.commit_at_end;
    const auto& logs = scene().ledger.committed();
    if (const auto log = logs.find(first.group); log != logs.end())
      end = std::min<raft::Index>(end, log->second.size());
    return first.commit_at_begin != 0 && term(first.commit_at_begin) == term(end);
  }
  /// Says whether a window that began with `first` must still last at the end of `last`.
  [[nodiscard]] bool must_last(Time length, const Span& first, const Span& last) const {
    return last.end - first.begin < length && !may_have_aged(first.begin, last.end);
  }
  CallPtr<PutResult> send(const Actor& actor, const Keyed& write) {
    return world().put(actor.at, write.key, write.value,
                       {.idempotency_key = write.value, .timeout = plan().timeout});
  }

  void write_keyed(Actor& actor, KeyArea& area) {
    Keyed write{&area, pick_key(actor, area), new_value()};
    await(actor, "keyed put", area, send(actor, write),
          [this, &actor, write](const Span& span, const Result<PutResult>& result) mutable {
            if (!result) return rest(actor);
            write.span = span;
            write.revision = result->revision;
            const Time most = chance(actor.random, 700) ? window() : window() + 2 * kHistoryLate;
            after(between(actor.random, Time(10), most), [this, &actor, write] {
              pick_node(actor);
              stopped() ? rest(actor) : repeat(actor, write);
            });
          });
  }

  void repeat(Actor& actor, const Keyed& write) {
    const auto then = [this, &actor, write](const Span& span, const Result<PutResult>& result) {
      if (!result) return rest(actor);
      reached(result->replayed ? "clock-repeats-replayed" : "clock-keys-expired");
      if (must_last(window(), write.span, span) && result->revision != write.revision)
        fail(span, "was executed again within the window of its idempotency key");
      const Time waited = span.begin - write.span.end;
      if (result->replayed && waited > window() + seconds{1} && has_one_term(write.span, span))
        fail(span, "was replayed " + in_ms(waited) + " after the write");
      const bool is_old = waited > plan().options.history + kHistoryLate;
      if (is_old && has_one_term(write.span, span)) return expect_past_gone(actor, write);
      read_past(actor, write);
    };
    await(actor, "repeat", *write.area, send(actor, write), then);
  }

  void read_past(Actor& actor, const Keyed& write) {
    const auto then = [this, &actor, write](const Span& span, const Result<ReadResult>& result) {
      rest(actor);
      if (result) reached("clock-past-kept");
      if (result && result->item.value_or(Item()).value != write.value)
        fail(span, "does not show the write of that revision");
      if (refused_with(result, Errc::kCompacted) &&
          must_last(plan().options.history, write.span, span))
        fail(span, "is refused within the window of the history");
    };
    const ReadOptions options{.timeout = plan().timeout, .revision = write.revision};
    await(actor, "get of the past", *write.area, world().get(actor.at, write.key, options), then,
          {Errc::kCompacted});
  }

  void expect_past_gone(Actor& actor, const Keyed& write) {
    const auto then = [this, &actor, write](const Span& span, const Result<HistoryState>& result) {
      rest(actor);
      if (!result) return;
      reached("clock-past-expired");
      if (result->oldest < write.revision) fail(span, "keeps a past that is beyond its window");
    };
    await(actor, "history", and_other_groups(*write.area),
          world().request(actor.at, HistoryRequest{.timeout = plan().timeout}), then);
  }

  void list_by_time(Actor& actor, KeyArea& area) {
    const Time skew = milliseconds{plan().wall_offset_ms_max} + seconds{2};
    if (world().now() <= skew) return rest(actor);
    const Time when = between(actor.random, Time(0), world().now() - skew);
    const ScanOptions scan{
        .prefix = area.prefix,
        .read = {
            .timeout = plan().timeout, .revision = revision_of(true_date(when)), .by_time = true}};
    const auto then = [=, this, &actor, &area](const Span& span, const Result<ScanResult>& result) {
      rest(actor);
      if (!result && is_trouble(result.error())) return;
      if (++reads_by_time_ >= kReadsByTime) worked(area);
      if (refused_with(result, Errc::kBadRequest)) {
        reached("clock-reads-by-time-refused");
        if (plan().calm && plan().wall_offset_ms_max < 250) fail(span, result.error().message());
      }
      if (!result) return;
      reached("clock-reads-by-time");
      if (area.newest_before(when - skew) > scan.read.revision)
        fail(span, "misses a write that was answered before " + in_ms(when - skew));
    };
    await(actor, "list by time", area, world().scan(actor.at, scan), then,
          {Errc::kCompacted, Errc::kBadRequest});
  }

  /// Does what a BackupSchedule does for a backup every five minutes.
  void claim_backup(Actor& actor, KeyArea& area) {
    const auto claim = [](Node& node, Callback<bool> done) {
      BackupLedger& ledger = node.backup_ledger();
      if (!ledger.is_older_than(std::chrono::minutes{5})) return done(false);
      BackupStatus next = ledger.status();
      next.taken_ms = node.date_ms();
      ledger.replace(next, [done](const Result<void>& stored) { done(stored.has_value()); });
    };
    await(actor, "backup turn", and_other_groups(area), world().call<bool>(actor.at, claim),
          [this, &actor](const Span& span, const Result<bool>& taken) {
            pick_node(actor);
            rest(actor);
            if (!taken || !*taken) return;
            reached("clock-backups");
            if (++backups_ > 1) fail(span, "takes a second backup long before it is due");
          });
  }

  void judge_together(const Models& /*models*/) override {
    const Time skew = milliseconds{plan().wall_offset_ms_max} + seconds{1};
    for (const auto& [group, log] : scene().ledger.committed()) {
      for (const CommittedEntry& one : log) {
        if (one.entry.kind != raft::EntryKind::kCommand || !one.entry.data) continue;
        const auto entry = split_entry(*one.entry.data);
        if (!entry || time_of(entry->stamp.revision) <= true_date(one.at + skew)) continue;
        if (!plan().dates_hold()) return reached("clock-revisions-ahead");
        return fail("the revision of " + where(group, one.entry.index) + " is ahead of true time");
      }
    }
  }

  std::size_t reads_by_time_ = 0, backups_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_clock_workload(Scene& scene) {
  return std::make_unique<ClockWorkload>(scene);
}

}  // namespace cairn::kv::sim
