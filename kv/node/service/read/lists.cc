#include "kv/node/service/read/lists.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/list_cursor.h"
#include "kv/command/types/invariant.h"
#include "kv/node/access/filters.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/freshness.h"

namespace cairn::kv {

struct Lists::Job {
  ScanOptions options;
  ListSize size = ListSize::kLarge;
  Readable readable;
  std::vector<raft::GroupId> groups;
  ListMoment moment;  // the scan's snapshot; names each group's pin holder, or kNobody
  Micros deadline{0};
  Callback<ScanResult> done;
  unsigned moments_left = 8;  // snapshot attempts left; a pin may be lost between rounds
  bool was_cut = false;       // Its pages were advanced to one revision.
};

namespace {

/// Says whether the scan must show exactly one revision: every change up to it, and none later.
bool is_cut(const ReadOptions& read, std::size_t groups) {
  if (freshness_of(read).is_linearizable()) return true;
  return groups == 1 && read.revision == 0 && read.consistency != Consistency::kEventual;
}

/// Raises the scan's revision to the newest change that any page shows. A page reports the revision
/// before an undecided transaction, but may show later changes. A later read that asks for at least
/// the scan's revision must see those changes too.
void name_newest_change(ListMoment& moment, const std::vector<PageReply>& pages) {
  const auto shows_more = [](const PageReply& page) { return page.last_change > page.revision; };
  if (std::ranges::none_of(pages, shows_more)) return;
  moment.cut = true;
  moment.revision = 0;
  for (const PageReply& page : pages)
    moment.revision = std::max({moment.revision, page.revision, page.last_change.value_or(0)});
}

}  // namespace

bool Lists::pins_parts(const ScanOptions& options, const KeySet& readable) {
  return (options.read.fence || freshness_of(options.read).is_linearizable()) &&
         options.read.revision == 0 && has_gaps(readable, options) &&
         !decode_list_cursor(options.cursor).value_or(ListCursor{}).moment.past;
}

/// If the memory for a large result is not free, first tries the scan with a small size limit, and
/// waits for memory only if that fails. The size is not known in advance, but is usually small.
void Lists::scan(ScanOptions&& options, Micros deadline, Callback<ScanResult>&& done,
                 Readable readable) {
  if (const auto range = range_of(options); !range) return done(range.error());
  if (options.count_only)
    return start(std::move(options), ListSize::kLarge, deadline, readable, std::move(done));
  const Options& limits = runtime_.options();
  const std::size_t bytes =
      list_bytes_max(groups_of_scan(options, routes_.map()).size(),
                     limits.key_bytes_max + (options.keys_only ? 0 : limits.value_bytes_max));
  ReadBudget& budget = reads_.budget(Reads::Large::kLists);
  auto large = [=, this](Callback<ScanResult> answer) mutable {
    start(std::move(options), ListSize::kLarge, deadline, readable, std::move(answer));
  };
  if (budget.has_room(bytes)) return budget.run(bytes, deadline, std::move(large), std::move(done));
  start(std::move(options), ListSize::kSmall, deadline, readable,
        [=, &budget, large = std::move(large), done = std::move(done)](Result<ScanResult> small) {
          if (small || small.error().code != Errc::kTooLarge) return done(std::move(small));
          budget.run(bytes, deadline, large, done);
        });
}

void Lists::start(ScanOptions&& options, ListSize size, Micros deadline, Readable readable,
                  Callback<ScanResult>&& done) {
  const auto job = std::make_shared<Job>();
  job->moment = decode_list_cursor(options.cursor).value_or(ListCursor{}).moment;
  std::vector<NodeNumber>& holders = job->moment.holders;
  if (!holders.empty()) {
    job->groups = pinned_groups(job->moment, options, routes_.founding_map());
    if (holders.size() == 1) holders.resize(job->groups.size(), NodeNumber{holders.front()});
    if (holders.empty() || holders.size() != job->groups.size()) {
      if (!readable) return done(Error(Errc::kBadRequest, "cursor belongs to another range"));
      job->moment = {};  // The rights may have changed since the last page.
    }
  }
  if (job->moment.past) options.read.revision = job->moment.revision;
  // Resume the cursor's snapshot, unless the caller now needs a newer or a past revision.
  const bool resumes = job->moment.list != 0 &&
                       (job->moment.past || (options.read.revision == 0 &&
                                             options.read.min_revision <= job->moment.revision));
  job->options = std::move(options);
  job->size = size;
  job->readable = std::move(readable);
  job->deadline = deadline;
  job->done = std::move(done);
  if (resumes) return resume_moment(job);
  begin_moment(job);
}

void Lists::begin_moment(const JobPtr& job) {
  const auto renew_moment = [this, job](const PartitionMap& map) {
    finish(*job);
    job->groups = groups_of_scan(job->options, map);
    const Freshness fresh = freshness_of(job->options.read);
    const bool cuts = is_cut(job->options.read, job->groups.size()) && map.size() > 1;
    const bool pins = cuts || job->readable || !job->options.count_only;
    job->moment = {.list = pins ? std::max<std::uint64_t>(runtime_.random(), 1) : 0,
                   .revision = fresh.min_revision,
                   .past = fresh.revision != 0,
                   .holders = std::vector<NodeNumber>(job->groups.size(), raft::kNobody)};
    note_pinned_groups(job->options, map, job->moment);
    return job->groups;
  };
  Callback<ScanResult> was_read = [this, job](Result<ScanResult> result) {
    if (result) return answer(*job, std::move(*result));
    if ((job->was_cut || job->readable) && result.error().reason == ErrorReason::kPinGone &&
        --job->moments_left > 0 && runtime_.now() < job->deadline)
      return begin_moment(job);
    finish(*job);
    std::exchange(job->done, nullptr)(std::move(result));
  };
  ScanOptions first = job->options;
  if (job->readable) {  // This read only pins the views, since its page may have hidden keys.
    first.limit = 1;
    first.keys_only = true;
    first.count_only = false;
    was_read = [this, job, was_read](const Result<ScanResult>& pinned) {
      if (!pinned) return was_read(pinned);
      read_pins(job, job->deadline, [was_read, served = pinned->served](Result<ScanResult> result) {
        if (result) result->served = served;
        was_read(std::move(result));
      });
    };
  }
  PageSource same_moment = [this, job](auto&&... page) {
    // Allow half of the remaining time for the rest of a page, since a short page is valid too.
    pinned_pages(job, runtime_.now() + (job->deadline - runtime_.now()) / 2)(page...);
  };
  scan_groups(routes_.map(), renew_moment, std::move(first),
              std::bind_front(&Lists::read_first_page, this, job), std::move(was_read),
              std::bind_front(&Lists::cut_at_one_revision, this, job), std::move(same_moment),
              job->size);
}

void Lists::read_first_page(const JobPtr& job, std::size_t index, raft::GroupId group,
                            EngineView::Range range, Callback<PageReply> done) {
  const LastHandover known = last_handover(routes_.map(), group);
  const Freshness fresh = fresh_since(known, freshness_of(job->options.read));
  if (auto kept = check_complete_at(routes_.map(), fresh.revision); !kept)
    return done(kept.error());
  const bool may_be_whole = job->groups.size() == 1 && !job->readable;
  const PinRequest pin{job->moment.list,
                       may_be_whole ? PinRequest::Use::kKeepIfMore : PinRequest::Use::kKeep};
  auto was_read = [this, job, index, known, done = std::move(done)](Result<PageReply> reply) {
    if (!reply) return done(std::move(reply));
    const NodeNumber holder = reply->from != 0 ? reply->from : runtime_.self();
    if (reply->pinned) job->moment.holders[index] = holder;
    // Release the pin if the scan has failed in another partition meanwhile.
    if (reply->pinned && !job->done) reads_.finish_list(elsewhere(holder), job->moment.list);
    // For a past revision, the replica's epoch may be older than the map's, since it knows which
    // keys it owned then. It must not be newer: an old map may lack the owner of the other keys.
    const bool fits = job->moment.past ? reply->epoch <= known.epoch : reply->epoch == known.epoch;
    fits ? done(std::move(reply)) : done(keys_moved());
  };
  read_page_({group, std::move(range), fresh, pin}, job->deadline, std::move(was_read));
}

void Lists::cut_at_one_revision(const JobPtr& job, const EngineView::Range& range,
                                std::vector<PageReply> pages,
                                Callback<std::vector<PageReply>> done) {
  const auto knows_transactions = [](const PageReply& page) {
    return page.last_change.has_value();
  };
  if (routes_.partitions() == 1 || std::ranges::none_of(pages, knows_transactions))
    return done(std::move(pages));
  if (!is_cut(job->options.read, pages.size())) {
    if (pages.size() > 1 && !job->moment.past) name_newest_change(job->moment, pages);
    return done(std::move(pages));
  }
  job->was_cut = true;
  // Restart if nothing was pinned, because the cluster had one partition when the scan began.
  if (job->moment.list == 0) return done(pin_is_gone());
  std::vector<PartitionProgress> progress;
  progress.reserve(pages.size());
  for (const PageReply& page : pages)
    progress.push_back({page.revision, page.last_change.value_or(page.revision)});
  const Revision newest = std::ranges::max(progress, {}, &PartitionProgress::revision).revision;
  const Revision revision =
      std::max(common_revision(progress), std::min(job->options.read.min_revision, newest));
  if (pages.size() == 1 && pages.front().revision == revision) return done(std::move(pages));
  job->moment.cut = true;
  job->moment.revision = revision;
  const auto all = std::make_shared<std::vector<PageReply>>(std::move(pages));
  const auto advance = [=, this, moment = job->moment](std::size_t index, raft::GroupId group,
                                                       Callback<void> advanced) {
    if (std::exchange((*all)[index].revision, revision) >= revision) return advanced({});
    if (moment.holders[index] == raft::kNobody) return advanced(pin_is_gone());
    auto was_read = [all, index, advanced = std::move(advanced)](Result<PageReply> again) {
      if (!again) return advanced(again.error());
      if (!again->unchanged) (*all)[index].page = std::move(again->page);
      advanced({});
    };
    ScanRequest request{
        group, range, {.revision = revision}, {moment.list, PinRequest::Use::kAdvance}};
    const NodeNumber holder = elsewhere(moment.holders[index]);
    if (holder == raft::kNobody) return cuts_.advance(std::move(request), job->deadline, was_read);
    reads_.pinned_page(holder, std::move(request), job->deadline, was_read);
  };
  visit_partitions(
      routes_.map(), [groups = job->groups](const PartitionMap&) { return groups; }, advance,
      [all, done = std::move(done)](const Result<void>& advanced) {
        advanced ? done(std::move(*all)) : done(advanced.error());
      },
      {.attempts_max = 1});
}

PageSource Lists::pinned_pages(const JobPtr& job, Micros timeout) {
  const Freshness fresh{.revision = job->options.read.revision};
  // Copy job->moment, since one failure replaces it while other partitions are still being asked.
  return [=, this, moment = job->moment](std::size_t index, raft::GroupId group,
                                         EngineView::Range range, Callback<PageReply> page) {
    const NodeNumber holder = elsewhere(moment.holders[index]);
    reads_.pinned_page(holder, {group, std::move(range), fresh, {moment.list}},
                       holder == raft::kNobody ? job->deadline : timeout, std::move(page));
  };
}

void Lists::read_pins(const JobPtr& job, Micros timeout, Callback<ScanResult> done) {
  CAIRN_INVARIANT(job->moment.holders.size() == job->groups.size(),
                  "a list knows a holder for the pin of each of its partitions");
  const PageSource source = pinned_pages(job, timeout);
  const auto pinned = [job](const PartitionMap&) { return job->groups; };
  const auto read = [=, this](ScanOptions&& options, Callback<ScanResult>&& was_read) {
    scan_groups(routes_.map(), pinned, std::move(options), source, std::move(was_read), {}, source,
                job->size);
  };
  if (!job->readable) return read(ScanOptions(job->options), std::move(done));
  scan_readable(*job->readable, ScanOptions(job->options), read, std::move(done));
}

void Lists::resume_moment(const JobPtr& job) {
  // Give the nodes with the pins half of the time, to leave the rest for taking a new snapshot.
  const Micros timeout = runtime_.now() + (job->deadline - runtime_.now()) / 2;
  read_pins(job, timeout, [this, job](Result<ScanResult> result) {
    if (result) return answer(*job, std::move(*result));
    const Errc code = result.error().code;
    if (code == Errc::kOverloaded || code == Errc::kShuttingDown || code == Errc::kTooLarge ||
        runtime_.now() >= job->deadline)
      return job->done(std::move(result));
    begin_moment(job);
  });
}

void Lists::answer(Job& job, ScanResult result) {
  ListMoment& moment = job.moment;
  const bool pinned = std::count(moment.holders.begin(), moment.holders.end(), raft::kNobody) == 0;
  if (!result.next || !pinned) {
    finish(job);
    moment.list = 0;
    moment.holders.clear();
  }
  if (moment.cut) result.revision = moment.revision;
  moment.revision = std::max(moment.revision, result.revision);
  // A cursor without pins names its revision too, which tells whether the next page is of another.
  if (result.next) result.next = encode_list_cursor(moment, *result.next);
  job.done(std::move(result));
}

void Lists::finish(const Job& job) {
  for (const NodeNumber holder : std::set(job.moment.holders.begin(), job.moment.holders.end()))
    if (holder != raft::kNobody) reads_.finish_list(elsewhere(holder), job.moment.list);
}

NodeNumber Lists::elsewhere(NodeNumber holder) const {
  return holder == runtime_.self() ? raft::kNobody : holder;
}

}  // namespace cairn::kv
