#include "tests/stress/reader.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>

#include "cairn/kv/restore.h"
#include "tests/stress/failure.h"

namespace cairn::stress {

kv::Revision Reader::recover() {
  model_.recover([this](const std::string& key) {
    return must(insist([&] { return nodes_.any(dice_)->get(key); }), "a get");
  });
  const kv::ScanOptions first{.prefix = model_.key(0), .limit = 1};
  return must(insist([&] { return nodes_.any(dice_)->scan(first); }), "a list").revision;
}

void Reader::read(kv::Revision revision) {
  constexpr std::size_t kViewsMax = 3;
  const std::uint64_t kind = dice_.below(1000);
  if (kind < 600) return get();
  if (kind < 750) return list();
  if (kind < 800) return read_events();
  if (kind == 800 && dice_.one_in(8)) return back_up_and_restore();
  if (kind < 850 && views_.size() < kViewsMax) return open_view(revision);
  if (views_.empty()) return;
  const auto view = std::next(views_.begin(), static_cast<int>(dice_.below(views_.size())));
  if (kind < 900) return read_past(*view);
  if (now_ms() < view->ends_at_ms)
    return kind < 950 ? step_iterator(*view) : read_view(*view, draw_span());
  if (dice_.one_in(4)) read_view(*view, model_.all());
  views_.erase(view);
}

void Reader::finish() {
  for (HeldView& view : views_) read_view(view, model_.all());
  views_.clear();
  if (watch_) read_events();
  watch_.reset();
}

KeySpan Reader::draw_span() {
  const std::size_t begin = dice_.below(model_.all().end);
  return {begin, std::min(model_.all().end, begin + dice_.of_any_size(1, 2'000))};
}

kv::Result<void> Reader::check_pages(const Scan& scan, KeySpan span, std::span<const Entry> entries,
                                     const char* what) {
  kv::ScanOptions options{.start = model_.key(span.begin),
                          .end = model_.key(span.end),
                          .limit = dice_.among<std::uint32_t>({100, 1000}),
                          .reverse = dice_.one_in(3),
                          .allow_changes = true};  // Other workers write outside of the span.
  while (span.begin < span.end) {
    kv::Result<kv::ScanResult> page = scan(options);
    if (!page) return page.error();
    options.cursor = page->next.value_or("");
    if (page->next && page->items.empty()) continue;
    KeySpan read = span;
    if (page->next && options.reverse) read.begin = model_.index_of(page->items.back().key);
    if (page->next && !options.reverse) read.end = model_.index_of(page->items.back().key) + 1;
    if (options.reverse) std::ranges::reverse(page->items);
    model_.check(read, entries, page->items, what);
    options.reverse ? span.end = read.begin : span.begin = read.end;
  }
  return {};
}

void Reader::require_restart(const kv::Result<void>& outcome, const char* what) const {
  if (outcome || (nodes_.size() > 1 && outcome.error().code == kv::Errc::kShuttingDown)) return;
  if (is_of_a_harmed_disk(outcome.error())) return;
  fail(std::string(what) + " has failed: " + outcome.error().message());
}

void Reader::get() {
  const std::size_t index = dice_.below(model_.all().end);
  const auto item =
      must(insist([&] { return nodes_.any(dice_)->get(model_.key(index)); }), "a get");
  model_.check(index, model_.entries()[index], item ? &*item : nullptr, "a get");
  if (!item) model_.entries()[index] = {};  // A key that has expired must stay away.
}

void Reader::list() {
  const KeySpan span = draw_span();
  const auto whole_list = [&] {
    const auto scan = [store = nodes_.any(dice_)](const auto& page) { return store->scan(page); };
    return check_pages(scan, span, model_.entries(), "a list");
  };
  must(insist(whole_list), "a list");
}

/// A member whose replica does not serve yet refuses a snapshot as if it had no replica.
kv::Result<kv::Snapshot> Reader::snapshot_of(kv::Store& store) const {
  kv::Result<kv::Snapshot> taken = store.snapshot();
  if (!taken && taken.error().code == kv::Errc::kBadRequest && nodes_.size() > 1)
    return kv::Error(kv::Errc::kNoLeader, taken.error().detail);
  return taken;
}

void Reader::check_replicas() {
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    const kv::Snapshot local =
        must(insist([&] { return snapshot_of(*nodes_.at(node)); }), "a snapshot");
    const std::string what = "the check of node " + std::to_string(node + 1);
    must(check_pages([&](const auto& page) { return local.scan(page); }, model_.all(),
                     model_.entries(), what.c_str()),
         what);
  }
}

// --- snapshots and the past

void Reader::open_view(kv::Revision revision) {
  std::shared_ptr<kv::Store> store;
  kv::Snapshot snapshot =
      must(insist([&] { return snapshot_of(*(store = nodes_.any(dice_))); }), "a snapshot");
  kv::Iterator iterator = snapshot.iterator({.prefix = model_.key(0)});
  const auto lasts = dice_.of_any_size(1, static_cast<std::uint64_t>(life_.length.count()));
  views_.push_back({std::move(store), std::move(snapshot), std::move(iterator),
                    std::vector(model_.entries().begin(), model_.entries().end()), revision,
                    now_ms() + static_cast<std::int64_t>(lasts)});
  ++model_.counts().snapshots;
}

void Reader::read_view(HeldView& view, KeySpan span) {
  const auto scan = [&view](const auto& page) { return view.snapshot.scan(page); };
  require_restart(check_pages(scan, span, view.entries, "a snapshot's list"), "a snapshot's list");
  const auto item = view.snapshot.get(model_.key(span.begin));
  if (!item) return require_restart(item.error(), "a snapshot's get");
  model_.check(span.begin, view.entries[span.begin], *item ? &**item : nullptr, "a snapshot's get");
}

/// It goes on from where the last step has left it, whatever has happened since.
void Reader::step_iterator(HeldView& view) {
  kv::Iterator& at = view.iterator;
  if (!at.valid()) at.seek(model_.key(dice_.below(model_.all().end)));
  const bool rises = !dice_.one_in(3);
  for (std::uint64_t left = dice_.of_any_size(1, 500); left > 0 && at.valid(); --left) {
    const kv::Item item = at.item();
    const std::size_t here = model_.index_of(item.key);
    rises ? at.next() : at.prev();
    if (!at.status()) break;
    KeySpan passed = rises ? KeySpan{here, model_.all().end} : KeySpan{0, here + 1};
    if (at.valid() && rises) passed.end = model_.index_of(at.key());
    if (at.valid() && !rises) passed.begin = model_.index_of(at.key()) + 1;
    model_.check(passed, view.entries, {&item, 1}, "an iterator");
  }
  require_restart(at.status(), "an iterator");
}

/// The history is short and may be off, so it may have lost that revision.
void Reader::read_past(const HeldView& view) {
  if (view.revision == 0) return;
  const KeySpan span = draw_span();
  const auto whole_list = [&] {
    const auto scan = [&, store = nodes_.any(dice_)](kv::ScanOptions page) {
      page.read.revision = view.revision;
      return store->scan(page);
    };
    const std::size_t end = model_.lasting().end;
    return check_pages(scan, {std::min(span.begin, end), std::min(span.end, end)}, view.entries,
                       "a list of the past");
  };
  const kv::Result<void> outcome = insist(whole_list);
  if (!outcome && outcome.error().code == kv::Errc::kCompacted) return;
  must(outcome, "a list of the past");
  ++model_.counts().past_reads;
}

// --- watches

void Reader::expect_events(std::span<const Change> changes) {
  if (!watch_) return;
  for (const Change& one : changes)
    if (one.index < model_.lasting().end && (one.before.exists() || one.after.exists()))
      owed_events_[one.index].push_back(one.after.exists() ? one.after : Entry());
}

/// The nodes keep few events, so a watch may fall behind them. It begins again then.
void Reader::read_events() {
  if (!watch_) {
    const kv::WatchOptions range{.start = model_.key(0), .end = model_.key(model_.lasting().end)};
    watch_ = must(insist([&] { return nodes_.any(dice_)->watch(range); }), "a watch");
    owed_events_.clear();
    last_event_ = 0;
  }
  while (!owed_events_.empty()) {
    const kv::Result<kv::EventBatch> batch = watch_->next({.wait = kWaitMax});
    if (!batch) {
      if (batch.error().code != kv::Errc::kCompacted) require_restart(batch.error(), "a watch");
      return watch_.reset();
    }
    require(!batch->events.empty(), "a watch lacks events");
    for (const kv::Event& event : batch->events) {
      const auto owed = owed_events_.find(model_.index_of(event.item.key));
      require(owed != owed_events_.end(), "a watch gives an event for which there was no write");
      model_.check(owed->first, owed->second.front(),
                   event.kind == kv::Event::Kind::kPut ? &event.item : nullptr, "an event");
      require(std::exchange(last_event_, event.item.mod_revision) <= event.item.mod_revision,
              "a watch gives its events out of order");
      owed->second.pop_front();
      if (owed->second.empty()) owed_events_.erase(owed);
      ++model_.counts().events;
    }
  }
}

// --- backups

/// The other writers go on meanwhile, so only this model says what the backup must hold.
void Reader::back_up_and_restore() {
  const std::string copy = site_.home + "/restored-" + model_.key(0), file = copy + ".backup";
  const auto back_up = [&] {
    std::ofstream out(file, std::ios::binary);
    return nodes_.any(dice_)->backup([&](std::string_view piece) {
      nodes_.delays().pause();
      return static_cast<bool>(out << piece);
    });
  };
  must(insist(back_up), "a backup");
  std::filesystem::remove_all(copy);
  must(kv::restore({.backup = file, .data_dir = copy}), "a restore");
  {
    kv::Store restored = must(kv::Store::open({.data_dir = copy}), "opening a restored store");
    const auto scan = [&restored](const auto& page) { return restored.scan(page); };
    must(insist(
             [&] { return check_pages(scan, model_.all(), model_.entries(), "a restored list"); }),
         "a restored list");
  }
  std::error_code still_closing;  // The next restore removes what is left.
  std::filesystem::remove_all(copy, still_closing);
  std::filesystem::remove(file);
  ++model_.counts().restores;
}

}  // namespace cairn::stress
