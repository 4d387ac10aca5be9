#include "kv/node/service/read/initial_items.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/cluster/membership.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/command/util/bytes.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/read/queries.h"
#include "kv/node/watch/poll.h"
#include "kv/node/watch/watch_cursor.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {
namespace {

/// The first character of a cursor among initial items. Other watch cursors are hexadecimal, so
/// they never begin with it.
constexpr char kInitialCursorMark = 'i';
constexpr std::size_t kInitialPageItemsMax = 1000;
constexpr std::size_t kInitialItemBytesGuess = 1024;
constexpr std::size_t kInitialItemOverhead = 128;
/// The size limit of the encoded ListMoment (the scan's snapshot) in a cursor. It may name a node
/// for each partition. A longer one is omitted; the next page then takes a new snapshot, whose
/// newer items are delivered as changes.
constexpr std::size_t kInitialMomentBytesMax = 96;

/// A watch's position within its initial items.
struct InitialCursor {
  std::string base{};       // the cursor from which the changes follow
  Revision newest = 0;      // the highest revision that a page was read at
  std::uint32_t limit = 0;  // the next page's item limit; 0 once the scan has ended
  std::string moment{};     // the scan's cursor without its position
  std::string last_key{};

  [[nodiscard]] std::string encode() const {
    std::string out(1, kInitialCursorMark);
    append_sized(out, base);
    append_le(out, newest);
    append_le(out, limit);
    append_sized(out, moment);
    return out.append(last_key);
  }

  [[nodiscard]] bool decode(std::string_view bytes) {
    ByteReader in(bytes.substr(1));
    base = in.sized();
    newest = in.le<std::uint64_t>();
    limit = in.le<std::uint32_t>();
    moment = in.sized();
    last_key = in.rest();
    return in.ok() && !base.empty() && limit <= kInitialPageItemsMax;
  }
};

/// One request for a batch of initial items.
class InitialRead : public std::enable_shared_from_this<InitialRead> {
 public:
  InitialRead(const InitialItemsNeeds& parts, EventsRequest&& asked, ScanFunction scan,
              Callback<Reply>&& done)
      : parts_(parts),
        watch_(std::move(asked.watch)),
        deadline_(parts.ticker.deadline_of(asked.timeout)),
        scan_(std::move(scan)),
        done_(std::move(done)) {}

  void start() {
    if (watch_.cursor.empty()) return fix_position();
    if (!at_.decode(watch_.cursor))
      return refuse("the cursor is not one that a watch gave: pass it unchanged");
    go_on();
  }

 private:
  void refuse(const char* why) const { done_(Error(Errc::kBadRequest, why)); }
  [[nodiscard]] std::uint64_t cluster() const { return parts_.membership.record().cluster_id; }
  [[nodiscard]] Timeout time_left() const {
    return std::max<Micros>(deadline_ - parts_.runtime.now(), std::chrono::milliseconds{1});
  }
  /// Returns how many items of this size make a batch.
  [[nodiscard]] std::uint32_t limit_for(std::size_t item_bytes) const {
    return static_cast<std::uint32_t>(
        std::clamp<std::size_t>(watch_.bytes_max / item_bytes, 1, kInitialPageItemsMax));
  }

  void poll(void (InitialRead::*then)(EventBatch&&)) {
    parts_.watches.poll({.watch = watch_, .timeout = time_left()},
                        [self = shared_from_this(), then](Result<EventBatch> batch) {
                          if (!batch) return self->done_(std::move(batch).error());
                          (*self.*then)(std::move(*batch));
                        });
  }

  /// Polls once to get a base revision. Whatever is read afterwards is at least as new.
  void fix_position() {
    if (watch_.after) return refuse("initial and after exclude each other");
    if (watch_.only == Event::Kind::kRemove)
      return refuse("the initial items are puts, so a watch of deletes only cannot have them");
    poll(&InitialRead::position_fixed);
  }

  void position_fixed(EventBatch&& batch) {
    is_first_page_ = true;
    at_ = {.base = std::move(batch.cursor), .limit = limit_for(kInitialItemBytesGuess)};
    go_on();
  }

  void go_on() {
    watch_.cursor = at_.base;
    if (auto valid = prepare_poll(watch_, parts_.routes, cluster(), {}, place_); !valid)
      return done_(valid.error());
    if (at_.limit == 0) return poll(&InitialRead::changes_read);
    if (!watch_.key.empty()) return read_key();
    const KeyRange& range = place_.filter.range;
    ScanOptions page{.start = range.start, .end = range.end, .limit = at_.limit};
    if (!at_.last_key.empty()) page.cursor = at_.moment + encode_cursor({0, at_.last_key});
    page.read.timeout = time_left();
    scan_(std::move(page), [self = shared_from_this()](Result<ScanResult> read) {
      read ? self->page_read(std::move(*read)) : self->done_(std::move(read).error());
    });
  }

  /// Reads a watch's single key with a get. A scan for a key without a {tag} would ask all
  /// partitions, and its revision would not be that of the key's partition.
  void read_key() {
    if (!at_.last_key.empty()) return page_read({});
    parts_.queries.get(std::string(watch_.key), {.timeout = time_left()},
                       [self = shared_from_this()](Result<ReadResult> read) {
                         if (!read) return self->done_(std::move(read).error());
                         ScanResult page{.revision = read->revision};
                         if (read->item) page.items.push_back(std::move(*read->item));
                         self->page_read(std::move(page));
                       });
  }

  void page_read(ScanResult&& page) {
    Revision base = place_.position.value_or(0);
    if (is_first_page_ && !page.filtered) {
      base = page.revision;
      at_.base = encode_watch_cursor(
          {cluster(), partition_in_cursor(parts_.routes, place_.filter.group), base});
    }
    at_.newest = std::max(at_.newest, page.revision);
    std::string position;
    if (page.next) {
      position = decode_list_cursor(*page.next).value_or(ListCursor()).position;
      at_.moment = page.next->substr(0, page.next->size() - position.size());
      if (at_.moment.size() > kInitialMomentBytesMax) at_.moment.clear();
    }
    EventBatch batch{.revision = base, .initial = true};
    std::size_t bytes = 0;
    for (Item& item : page.items) {
      bytes += item.key.size() + item.value.size() + kInitialItemOverhead;
      at_.last_key = item.key;
      if (item.mod_revision <= base)
        batch.events.push_back({.item = std::move(item), .cursor = at_.encode()});
    }
    if (!page.items.empty()) at_.limit = limit_for(bytes / page.items.size());
    if (page.next)
      at_.last_key = decode_cursor(position).value_or(ScanCursor()).key;
    else
      at_ = {.base = at_.base, .newest = at_.newest};
    answer(std::move(batch), page.next || at_.newest > base);
  }

  void changes_read(EventBatch&& batch) {
    at_.base = batch.cursor;
    for (Event& event : batch.events)
      if (!event.cursor.empty())
        event.cursor = InitialCursor{.base = event.cursor, .newest = at_.newest}.encode();
    // An empty answer that is not cut short has reached the partition's newest revision.
    const bool more = batch.revision < at_.newest && (batch.more || !batch.events.empty());
    batch.initial = true;
    answer(std::move(batch), more);
  }

  void answer(EventBatch&& batch, bool more) const {
    batch.more = more;
    batch.cursor = more ? at_.encode() : at_.base;
    done_(Reply(std::move(batch)));
  }

  const InitialItemsNeeds parts_;
  WatchOptions watch_;
  const Micros deadline_;
  const ScanFunction scan_;
  const Callback<Reply> done_;
  InitialCursor at_;
  Poll place_;  // has the watched range, its group and the base
  bool is_first_page_ = false;
};

}  // namespace

bool awaits_initial_items(const WatchOptions& watch) {
  return watch.cursor.empty() ? watch.initial : watch.cursor.starts_with(kInitialCursorMark);
}

void read_initial_items(const InitialItemsNeeds& parts, EventsRequest&& asked, ScanFunction scan,
                        Callback<Reply>&& done) {
  std::make_shared<InitialRead>(parts, std::move(asked), std::move(scan), std::move(done))->start();
}

}  // namespace cairn::kv
