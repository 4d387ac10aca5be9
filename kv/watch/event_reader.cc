#include "kv/watch/event_reader.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "kv/command/lifetime_word.h"
#include "kv/watch/change_record.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

/// What an event counts for beside its key and its values.
constexpr std::size_t kEventOverheadBytes = 128;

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

/// Builds one EventsRead. Its functions return false once the read has ended.
class EventGatherer {
 public:
  using End = EventsRead::End;

  EventGatherer(EventLog& log, const EventFilter& filter, Revision position,
                const ReadEffort& effort)
      : log_(log), filter_(filter), position_(position), effort_(effort) {
    read_.upto = position;
  }

  bool read_next_slice(Revision head) {
    const Revision from = read_.upto;
    current_ = slice_behind(from);
    if (!current_) return false;
    looked_at_ += current_->bytes.size();
    if (spent()) return stop(End::kEffort);
    ChangeView change;
    for (std::string_view rest = current_->bytes; !rest.empty();) {
      if (!take_change(rest, change)) return stop(End::kGap);
      if (change.revision > head) break;
      if (change.revision > from && filter_.matches(change) && !add(change)) return false;
    }
    reached(std::min(head, current_->head.upto));
    return true;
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
      read_.bytes += change.key.size() + event.previous->value.size();
    }
    read_.bytes += change.key.size() + change.value.size() + kEventOverheadBytes;
    read_.events.push_back(std::move(event));
    return true;
  }

  /// No further change up to this revision matches.
  void reached(Revision revision) { read_.upto = std::max(read_.upto, revision); }
  [[nodiscard]] Revision upto() const { return read_.upto; }

  EventsRead finish() {
    std::erase_if(read_.events, [&](const Event& e) { return e.item.mod_revision > read_.upto; });
    if (filter_.latest && read_.events.size() > 1) keep_latest(read_.events);
    return std::move(read_);
  }

 private:
  /// A read that may use files always gets somewhere, whatever it takes.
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

  /// Returns the slice with its bytes, or ends the read.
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

  /// Takes the replaced item from the change itself, or from the change that had put it.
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
    // A batch may write a key repeatedly. The search then ends at the change itself, which it knows
    // by its address, so it must look at the very same bytes.
    const bool same_revision = change.replaced == change.revision;
    if (same_revision && !current_) {
      stop(End::kEffort);
      return std::nullopt;
    }
    const auto slice = same_revision ? current_ : slice_behind(change.replaced - 1);
    std::optional<ChangeView> found;
    ChangeView earlier;
    for (std::string_view rest = slice ? slice->bytes : std::string_view();
         take_change(rest, earlier) && earlier.revision <= change.replaced;) {
      if (earlier.key.data() == change.key.data()) break;
      looked_at_ += kEventOverheadBytes;
      if (earlier.revision == change.replaced && !earlier.removed && earlier.version == version &&
          earlier.key == change.key)
        found = earlier;
    }
    if (found) return item_of(*found);
    if (slice || read_.end == End::kGap) stop(End::kPreviousUnknown);
    read_.stuck_at = change.revision;
    return std::nullopt;
  }

  EventLog& log_;
  const EventFilter& filter_;
  const Revision position_;
  const ReadEffort effort_;
  std::size_t looked_at_ = 0;
  std::optional<EventLog::Slice> current_;  // whose changes are being added
  EventLog::Slice loaded_;                  // the block that was read from a file last
  EventsRead read_;
};

}  // namespace

EventsRead read_events(EventLog& log, const EventFilter& filter, Revision position, Revision head,
                       const ReadEffort& effort) {
  EventGatherer gatherer(log, filter, position, effort);
  for (bool goes_on = true; goes_on && gatherer.upto() < head;)
    goes_on = gatherer.read_next_slice(head);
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
