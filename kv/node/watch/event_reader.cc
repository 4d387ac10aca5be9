#include "kv/node/watch/event_reader.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/engine.h"
#include "kv/node/watch/change_record.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

/// The fixed overhead that is added to an event's key and values in size limits.
constexpr std::size_t kEventOverheadBytes = 128;

/// Builds one EventsRead. Its functions return false once the read has ended.
class EventGatherer {
 public:
  using End = EventsRead::End;

  EventGatherer(EventLog& log, const EventFilter& filter, Revision position,
                const ReadEffort& effort)
      : log_(log), filter_(filter), position_(position), effort_(effort) {
    read_.upto = position;
  }

  bool read_next_slice(const ReadBounds& bounds) {
    const Revision from = read_.upto;
    const std::optional<EventLog::Slice> slice = slice_behind(from);
    if (!slice) return false;
    CAIRN_INVARIANT(slice->head.after <= from && from < slice->head.upto,
                    "a read goes on in the block that covers its position, and passes no gap");
    looked_at_ += slice->bytes.size();
    if (spent()) return stop(End::kEffort);
    Revision upto = std::min(bounds.settled, slice->head.upto);
    std::vector<LateChange> late;
    const bool whole = find_late(*slice, from, bounds.head, upto, late);
    const End why_not = std::exchange(read_.end, End::kHead);
    auto next_late = late.begin();
    const auto add_late_upto = [&](Revision revision) {
      for (; next_late != late.end() && next_late->change.revision <= revision; ++next_late) {
        current_ = next_late->slice;
        if (!add(next_late->change)) return false;
        current_ = slice;
      }
      return true;
    };
    current_ = slice;
    ChangeView change;
    for (std::string_view rest = slice->bytes; !rest.empty();) {
      if (!take_change(rest, change)) return stop(End::kGap);
      if (change.position() > upto) break;
      if (change.late_at != 0 || change.revision <= from || !filter_.matches(change)) continue;
      if (!add_late_upto(change.revision) || !add(change)) return false;
    }
    if (!add_late_upto(upto)) return false;
    reached(upto);
    return whole || stop(why_not);
  }

  bool add(const ChangeView& change) {
    if (read_.events.empty() || read_.events.back().item.mod_revision != change.revision) {
      if (!read_.events.empty()) reached(read_.events.back().item.mod_revision);
      if (read_.bytes >= filter_.bytes_max) return stop(End::kFull);
      if (spent()) return stop(End::kEffort);
    }
    Event event;
    event.kind = change.removed ? Event::Kind::kRemove : Event::Kind::kPut;
    event.item = item_of(change);
    event.expired = change.expired;
    if (filter_.previous && change.replaced != 0) {
      event.previous = previous_of(change);
      if (!event.previous) return false;
    }
    read_.bytes += bytes_of_event(event);
    read_.events.push_back(std::move(event));
    return true;
  }

  /// Notes that all matching changes up to this revision have been added.
  void reached(Revision revision) { read_.upto = std::max(read_.upto, revision); }
  [[nodiscard]] Revision upto() const { return read_.upto; }

  EventsRead finish() {
    std::erase_if(read_.events, [&](const Event& e) { return e.item.mod_revision > read_.upto; });
    if (filter_.latest && read_.events.size() > 1) keep_latest(read_.events);
    return std::move(read_);
  }

 private:
  struct LateChange {
    ChangeView change;
    EventLog::Slice slice;  // owns the bytes that `change` points into
  };

  /// Visits `slice` and each later block that may hold out-of-order changes up to revision `upto`.
  /// If a block is unavailable, lowers `upto` to the last complete revision and returns false.
  template <class Visit>
  bool visit_late_blocks(EventLog::Slice slice, Revision head, Revision& upto, Visit visit) {
    for (;;) {
      if (slice.head.late_from != 0 && slice.head.late_from <= upto) visit(slice);
      const Revision certain = slice.head.undecided_from;
      if (certain == 0 || certain >= upto || slice.head.upto >= head) return true;
      std::optional<EventLog::Slice> next = log_.find(filter_.group, slice.head.upto);
      End end = End::kGap;
      looked_at_ += kEventOverheadBytes;
      const bool needed = next && next->head.late_from != 0 && next->head.late_from <= upto;
      if (!next || (needed && next->owner == nullptr && !load(*next, end))) {
        upto = certain;
        return stop(end);
      }
      slice = std::move(*next);
    }
  }

  /// Collects the changes applied out of order with revisions in (from, upto], sorted by revision.
  bool find_late(const EventLog::Slice& first, Revision from, Revision head, Revision& upto,
                 std::vector<LateChange>& late) {
    const bool whole = visit_late_blocks(first, head, upto, [&](const EventLog::Slice& slice) {
      ChangeView change;
      for (std::string_view rest = slice.bytes; take_change(rest, change);)
        if (change.late_at != 0 && change.revision > from && change.revision <= upto &&
            filter_.matches(change))
          late.push_back({change, slice});
    });
    std::ranges::stable_sort(late, {}, [](const LateChange& one) { return one.change.revision; });
    return whole;
  }

  /// Says whether the read has used up its byte budget. A read that may use files ignores the
  /// budget until it has made some progress.
  [[nodiscard]] bool spent() const {
    return looked_at_ > effort_.bytes && (read_.upto > position_ || !effort_.may_use_files);
  }
  bool stop(End end) {
    read_.end = end;
    return false;
  }

  static Item item_of(const ChangeView& change) {
    return {std::string(change.key),  std::string(change.value),
            change.create_revision,   change.revision,
            change.version,           lease_in_word(change.lease),
            ttl_in_word(change.lease)};
  }

  /// Returns the loaded slice that follows `position`. On failure, ends the read.
  std::optional<EventLog::Slice> slice_behind(Revision position) {
    std::optional<EventLog::Slice> slice = log_.find(filter_.group, position);
    End end = End::kGap;
    if (slice && slice->owner == nullptr && !load(*slice, end)) slice.reset();
    if (!slice) stop(end);
    return slice;
  }

  bool load(EventLog::Slice& slice, End& end) {
    if (!effort_.may_use_files) {
      end = End::kEffort;
      return false;
    }
    if (loaded_.owner == nullptr || loaded_.head.upto != slice.head.upto) {
      if (const auto done = log_.load(slice); !done) {
        if (wal::is_shortage(done.error())) end = End::kShortage;
        return false;
      }
      loaded_ = slice;
      looked_at_ += slice.bytes.size();
    }
    slice = loaded_;
    return true;
  }

  /// Returns the item that `change` replaced, from `change` itself, an earlier put or the history.
  std::optional<Item> previous_of(const ChangeView& change) {
    const std::uint64_t version = change.removed ? change.version : change.version - 1;
    if (change.has_previous) {
      return Item{std::string(change.key),
                  std::string(change.previous_value),
                  change.create_revision,
                  change.replaced,
                  version,
                  lease_in_word(change.previous_lease),
                  ttl_in_word(change.previous_lease)};
    }
    // A batch may write a key repeatedly. The search then ends at the change itself, which it
    // recognises by its address, so it must use the same copy of the bytes.
    const bool same_revision = change.replaced == change.revision;
    if (same_revision && !current_) {
      stop(End::kEffort);
      return std::nullopt;
    }
    const auto slice = same_revision ? current_ : slice_behind(change.replaced - 1);
    std::optional<Item> found;
    const auto search = [&](const EventLog::Slice& in) {
      ChangeView earlier;
      for (std::string_view rest = in.bytes; take_change(rest, earlier);) {
        if (earlier.key.data() == change.key.data()) break;
        if (earlier.position() > change.replaced && in.head.late_from == 0) break;
        looked_at_ += kEventOverheadBytes;
        if (earlier.revision == change.replaced && !earlier.removed && earlier.version == version &&
            earlier.key == change.key)
          found = item_of(earlier);
      }
    };
    if (slice) search(*slice);
    Revision upto = change.replaced;
    if (slice && !found && !same_revision &&
        !visit_late_blocks(*slice, change.position(), upto, search) && read_.end != End::kGap)
      return std::nullopt;
    if (!found && !same_revision) found = previous_in_history(change);
    if (found) read_.end = End::kHead;
    if (found) return found;
    if (slice || read_.end == End::kGap) stop(End::kPreviousUnknown);
    read_.asked_history = effort_.history != nullptr;
    read_.stuck_at = change.revision;
    return std::nullopt;
  }

  std::optional<Item> previous_in_history(const ChangeView& change) const {
    if (effort_.history == nullptr) return std::nullopt;
    auto item = effort_.history->get_before(filter_.group, change.key, change.revision);
    if (!item || !*item || (*item)->mod_revision != change.replaced) return std::nullopt;
    return std::move(*item);
  }

  EventLog& log_;
  const EventFilter& filter_;
  const Revision position_;
  const ReadEffort effort_;
  std::size_t looked_at_ = 0;
  std::optional<EventLog::Slice> current_;  // the slice whose changes are being added
  EventLog::Slice loaded_;                  // the block that was read from a file last
  EventsRead read_;
};

}  // namespace

void keep_latest(std::vector<Event>& events) {
  std::vector<bool> replaced(events.size());
  std::set<std::string_view> keys;
  for (std::size_t i = events.size(); i-- > 0;)
    replaced[i] = !keys.insert(events[i].item.key).second;
  std::vector<Event> kept;
  kept.reserve(keys.size());
  for (std::size_t i = 0; i < events.size(); ++i)
    if (!replaced[i]) kept.push_back(std::move(events[i]));
  events = std::move(kept);
}

std::size_t bytes_of_event(const Event& event) {
  const std::size_t previous =
      event.previous ? event.item.key.size() + event.previous->value.size() : 0;
  return event.item.key.size() + event.item.value.size() + previous + kEventOverheadBytes;
}

EventsRead read_events(EventLog& log, const EventFilter& filter, Revision position,
                       const ReadBounds& bounds, const ReadEffort& effort) {
  EventGatherer gatherer(log, filter, position, effort);
  for (bool goes_on = true; goes_on && gatherer.upto() < bounds.settled;)
    goes_on = gatherer.read_next_slice(bounds);
  CAIRN_INVARIANT(gatherer.upto() <= std::max(position, bounds.settled),
                  "a read of events ends at the settled revision");
  return gatherer.finish();
}

EventsRead events_from(EventLog& log, const EventFilter& filter,
                       std::span<const ChangeView> changes, Revision position, Revision head,
                       std::size_t effort_bytes) {
  EventGatherer gatherer(log, filter, position, {effort_bytes, false});
  const bool all = std::all_of(changes.begin(), changes.end(),
                               [&](const ChangeView& change) { return gatherer.add(change); });
  if (all) gatherer.reached(head);
  return gatherer.finish();
}

}  // namespace cairn::kv
