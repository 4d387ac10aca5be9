#include "kv/node/service/read/queries.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/engine/core/undecided.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/replica/rpc/freshness.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {
namespace {

constexpr int kViewAttempts = 8;

std::optional<Error> check_max_age(const ReadOptions& options) {
  if (options.max_age.count() == 0) return std::nullopt;
  if (options.max_age.count() < 0) return Error(Errc::kBadRequest, "max_age is negative");
  // Refuse max_age only for eventual and causal reads. All other consistency levels satisfy it.
  if (options.consistency != Consistency::kEventual && options.consistency != Consistency::kCausal)
    return std::nullopt;
  return Error(Errc::kBadRequest, "an eventual or causal read has no max_age: use kBounded");
}

Error no_replica_here(std::uint32_t partition) {
  return {Errc::kBadRequest, "partition " + std::to_string(partition) + " has no replica here"};
}

Error view_of_the_past() {
  return Error(Errc::kBadRequest, "a snapshot is of the present: give `revision` to get or scan");
}

Error view_explained() {
  return Error(Errc::kBadRequest, "a snapshot has no timing: give `explain` to get or scan");
}

bool has_each_key_once(const EngineView& view, const PartitionMap& map) {
  return std::ranges::all_of(map.partitions().first(map.serving()), [&view](const auto& partition) {
    return view.epoch(partition.group) == partition.epoch;
  });
}

class LocalView final : public PartitionsView {
 public:
  LocalView(std::shared_ptr<const EngineView> view, PartitionMap map)
      : view_(std::move(view)), map_(std::move(map)) {}

  Result<std::optional<Item>> get(std::string_view key) const override {
    auto item = view_->get(map_.group_of(key), key);
    if (!item) return Error(Errc::kIo, item.error().message());
    return std::move(*item);
  }

  Result<ScanResult> scan(const ScanOptions& options) const override {
    if (options.read.revision != 0) return view_of_the_past();
    if (options.read.fence)
      return Error(Errc::kBadRequest, "a snapshot takes no fence: give it to a get or a list");
    if (options.read.explain) return view_explained();
    if (options.read.timeout.over()) return no_time_left();
    auto range = range_of(options);
    if (!range) return range.error();
    std::vector<PageReply> pages;
    for (const raft::GroupId group : serving_groups(map_)) {
      auto page = scan_fully(*view_, group, *range);
      if (!page) return Error(Errc::kIo, page.error().message());
      pages.push_back({std::move(*page), view_->revision(group), {ReadPath::kPinned}});
    }
    ScanResult merged = merge_pages(options, pages);
    if (merged.revision >= options.read.min_revision) return merged;
    return Error(Errc::kBadRequest, "the snapshot is older than min_revision: take a new one");
  }

  std::size_t partitions() const override { return map_.serving(); }

  Result<EngineView::Page> page(std::size_t partition, const ScanOptions& /*whole*/,
                                const EngineView::Range& part) const override {
    auto read = view_->scan(map_.partitions()[partition].group, part);
    if (!read) return Error(Errc::kIo, read.error().message());
    return std::move(*read);
  }

  std::unique_ptr<ItemCursor> cursor(const EngineView::Range& part) const override {
    return partitions() == 1 ? view_->cursor(map_.partitions()[0].group, part) : nullptr;
  }

 private:
  std::shared_ptr<const EngineView> view_;
  PartitionMap map_;
};

}  // namespace

std::shared_ptr<const PartitionsView> local_view(std::shared_ptr<const EngineView> view,
                                                 const PartitionMap& map) {
  return std::make_shared<LocalView>(std::move(view), map);
}

Queries::Queries(NodeRuntime& runtime, Ticker& ticker, const Routes& routes, NodeStorage& storage,
                 const ReplicaSet& replicas, Reads& reads, ClosedRevisions& closed_revisions,
                 ListCuts& cuts)
    : ticker_(ticker),
      routes_(routes),
      storage_(storage),
      replicas_(replicas),
      reads_(reads),
      closed_revisions_(closed_revisions),
      cuts_(cuts),
      lists_(runtime, routes, reads, cuts, std::bind_front(&Queries::page, this)) {}

template <class T>
void Queries::read_past(raft::GroupId group, Revision revision, Micros deadline,
                        std::function<void(Callback<T>)> read, Callback<T> done) {
  read([this, group, revision, deadline, read, done = std::move(done)](Result<T> result) {
    if (result || result.error().code != Errc::kBadRequest) return done(std::move(result));
    closed_revisions_.close_for_read(group, revision, deadline,
                                     [read, done](const Result<Revision>& closed) {
                                       if (!closed) return done(closed.error());
                                       read(done);
                                     });
  });
}

void Queries::get(std::string&& key, const ReadOptions& options, Callback<ReadResult>&& done) {
  if (auto bad = check_max_age(options)) return done(std::move(*bad));
  const raft::GroupId group = routes_.group_of(key);
  const LastHandover handover = last_handover(routes_.map(), group);
  const Freshness fresh = fresh_since(handover, freshness_of(options));
  const Micros deadline = ticker_.deadline_of(options.timeout);
  if (fresh.revision == 0)
    return reads_.get(group, std::move(key), fresh, deadline, std::move(done));
  if (fresh.revision < handover.revision)
    return get_from_former_owner(key, fresh, deadline, std::move(done));
  get_past(group, key, fresh, deadline, std::move(done));
}

void Queries::get_from_former_owner(const std::string& key, const Freshness& fresh, Micros deadline,
                                    Callback<ReadResult> done) {
  struct Search {
    Callback<ReadResult> done;  // called without waiting for the other groups
    Error failure = keys_moved();
  };
  const auto search = std::make_shared<Search>(Search{std::move(done)});
  const auto candidates = [then = fresh.revision](const PartitionMap& map) {
    std::vector<raft::GroupId> groups;
    for (const PartitionMap::Partition& one : map.partitions())
      if (one.joined_at <= then && then < one.changed_at) groups.push_back(one.group);
    return groups;
  };
  const auto ask = [=, this](std::size_t, raft::GroupId group, const Callback<void>& ended) {
    if (!search->done) return ended({});
    get_past(group, key, fresh, deadline, [search, ended](Result<ReadResult> read) {
      if (!read && !is_moved(read)) search->failure = read.error();
      if (read && search->done) std::exchange(search->done, nullptr)(std::move(read));
      ended({});
    });
  };
  visit_partitions(
      routes_.map(), candidates, ask,
      [this, search, fresh](const Result<void>&) {
        if (!search->done) return;
        const Result<void> kept = check_complete_at(routes_.map(), fresh.revision);
        search->done(!kept && is_moved(search->failure) ? kept.error() : search->failure);
      },
      {.attempts_max = 1});
}

void Queries::get_past(raft::GroupId group, const std::string& key, const Freshness& fresh,
                       Micros deadline, Callback<ReadResult> done) {
  auto read = [this, group, key, fresh, deadline](Callback<ReadResult> answer) {
    reads_.get(group, key, fresh, deadline, std::move(answer));
  };
  // Answer with the requested revision, so that a watch from there gets every later change.
  auto answer = [then = fresh.revision, done = std::move(done)](Result<ReadResult> result) {
    if (result) result->revision = then;
    done(std::move(result));
  };
  read_past<ReadResult>(group, fresh.revision, deadline, std::move(read), std::move(answer));
}

void Queries::scan(ScanOptions&& options, Callback<ScanResult>&& done, Lists::Readable readable) {
  if (auto bad = check_max_age(options.read)) return done(std::move(*bad));
  const Micros deadline = ticker_.deadline_of(options.read.timeout);
  lists_.scan(std::move(options), deadline, std::move(done), std::move(readable));
}

void Queries::page(ScanRequest request, Micros deadline, Callback<PageReply> done) {
  if (request.fresh.revision == 0)
    return reads_.page(std::move(request), deadline, std::move(done));
  auto read = [this, request, deadline](Callback<PageReply> answer) {
    reads_.page(request, deadline, std::move(answer));
  };
  read_past<PageReply>(request.group, request.fresh.revision, deadline, std::move(read),
                       std::move(done));
}

void Queries::view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done) {
  if (auto bad = check_max_age(options)) return done(std::move(*bad));
  if (options.revision != 0) return done(view_of_the_past());
  if (options.explain) return done(view_explained());
  // A view asks a quorum even for kLease: the leader lease would save little for a long-lived view.
  if (options.consistency == Consistency::kLease) options.consistency = Consistency::kLinearizable;
  const Freshness fresh = freshness_of(options);
  for (std::uint32_t p = 0; p < routes_.map().serving(); ++p) {
    const Replica* here = replicas_.find(routes_.map().group_of_partition(p));
    const bool is_new = routes_.map().partitions()[p].joined_at != 0;
    if (is_new && here != nullptr && !here->has_state()) return done(keys_moved());
    if (here == nullptr || !here->has_state()) return done(no_replica_here(p));
    if (here->diverged()) {
      done(Error(Errc::kFenced,
                 "this node's state of partition " + std::to_string(p) + " is not the others'"));
      return;
    }
  }
  const Micros deadline = ticker_.deadline_of(options.timeout);
  const auto catch_up = [=, this](std::size_t, raft::GroupId group, Callback<void> ended) {
    const auto settled = [ended = std::move(ended)](std::optional<Error> error) {
      error ? ended(std::move(*error)) : ended({});
    };
    const Freshness needed = fresh_since(last_handover(routes_.map(), group), fresh);
    reads_.await_here(group, needed, deadline, [=, this](std::optional<Error> error) {
      const Replica* const here = replicas_.find(group);
      if (error && here != nullptr && here->is_far_behind()) return settled(std::move(error));
      if (error && error->code == Errc::kNoLeader && !reads_.reads_here(group))
        return settled(no_replica_here(routes_.map().partition_of_group(group)));
      if (error) return settled(std::move(error));
      const Revision upto = fresh.awaits_prepared_upto(storage_.engine().revision(group));
      reads_.writers().await(group, {}, upto, deadline, settled);
    });
  };
  auto freeze = [=, this, done = std::move(done)](const Result<void>& caught_up) {
    if (!caught_up) return done(caught_up.error());
    if (fresh.is_linearizable() && routes_.partitions() > 1 &&
        storage_.engine().highest_level() >= kSpanningLevel)
      return freeze_at_one_revision(deadline, kViewAttempts, done);
    const std::shared_ptr<const EngineView> view =
        storage_.engine().view(EngineView::Life::kLasting);
    if (!has_each_key_once(*view, routes_.map())) return done(keys_moved());
    done(local_view(view, routes_.map()));
  };
  visit_partitions(routes_.map(), serving_groups, catch_up, std::move(freeze));
}

void Queries::freeze_at_one_revision(Micros deadline, int attempts_left, const ViewDone& done) {
  const Reads::View view = reads_.freeze(EngineView::Life::kLasting);
  if (!has_each_key_once(*view, routes_.map())) return done(keys_moved());
  std::vector<PartitionProgress> progress;
  for (const raft::GroupId group : serving_groups(routes_.map())) {
    const Revision applied = view->revision(group);
    const auto writer = storage_.engine().undecided(group).writer_of(KeyRange(), applied);
    progress.push_back(
        {writer ? writer->prepared : applied, view->last_change(group).value_or(applied)});
  }
  const Revision revision = common_revision(progress);
  const auto changes = std::make_shared<std::map<raft::GroupId, LaterChanges>>();
  const auto advance = [=, this](std::size_t index, raft::GroupId group, Callback<void> advanced) {
    if (progress[index].revision >= revision) return advanced({});
    cuts_.changes_upto(
        {group, {}, view, progress[index].revision}, revision, deadline,
        [changes, group, advanced = std::move(advanced)](Result<LaterChanges> later) {
          if (!later) return advanced(later.error());
          if (!later->empty()) (*changes)[group] = std::move(*later);
          advanced({});
        });
  };
  const auto all_advanced = [=, this](const Result<void>& advanced) {
    if (!advanced && attempts_left > 1 && advanced.error().reason == ErrorReason::kPinGone)
      return freeze_at_one_revision(deadline, attempts_left - 1, done);
    if (!advanced) return done(advanced.error());
    done(local_view(std::make_shared<const CutView>(view, revision, std::move(*changes)),
                    routes_.map()));
  };
  visit_partitions(routes_.map(), serving_groups, advance, all_advanced, {.attempts_max = 1});
}

}  // namespace cairn::kv
