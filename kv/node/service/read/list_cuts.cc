#include "kv/node/service/read/list_cuts.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "kv/engine/core/ownership.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/watch/event_reader.h"

namespace cairn::kv {
namespace {

/// The most bytes that may change in a partition between taking its view and advancing that view to
/// the common revision. If more have changed, the scan restarts.
constexpr std::size_t kLaterChangesBytesMax = 32u << 20;

Result<LaterChanges> later_changes(EventLog& log, const ListCuts::Frozen& frozen, Revision head,
                                   Revision upto) {
  const EventFilter filter{.group = frozen.group,
                           .range = frozen.range,
                           .latest = true,
                           .bytes_max = kLaterChangesBytesMax};
  EventsRead read = read_events(log, filter, frozen.settled, {head, upto}, {SIZE_MAX, true});
  if (read.end != EventsRead::End::kHead) return pin_is_gone();
  LaterChanges changes;
  for (Event& event : read.events) {
    const auto before = frozen.view->get(frozen.group, event.item.key);
    if (!before) return engine_error(before.error());
    LaterChange& change = changes[event.item.key];
    change.was_in_view = before->has_value();
    if (event.kind == Event::Kind::kPut) change.item = std::move(event.item);
  }
  return changes;
}

}  // namespace

void ListCuts::changes_upto(Frozen frozen, Revision revision, Micros deadline,
                            Callback<LaterChanges> done) {
  const raft::GroupId group = frozen.group;
  const auto reached = [=, this, frozen = std::move(frozen)](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    reads_.writers().await(group, frozen.range, revision - 1, deadline,
                           [=, this](std::optional<Error> undecided) {
                             if (undecided) return done(std::move(*undecided));
                             read_changes(frozen, revision, deadline, done);
                           });
  };
  closed_revisions_.close_or_promise(
      group, revision, deadline, [=, this](const Result<void>& closed) {
        if (!closed) return done(closed.error());
        reads_.await_here(group, {.eventual = true, .min_revision = revision}, deadline, reached);
      });
}

void ListCuts::read_changes(const Frozen& frozen, Revision revision, Micros deadline,
                            const Callback<LaterChanges>& done) {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  const Revision head = engine->revision(frozen.group);
  // Give up after a handover: the event log shows neither the keys that arrived, nor what became of
  // those that left.
  if (epoch_of(engine->ownership(frozen.group)) != frozen.view->epoch(frozen.group))
    return done(keys_moved());
  if (engine->last_change(frozen.group) <= frozen.view->revision(frozen.group))
    return done(LaterChanges());
  const auto changes = std::make_shared<LaterChanges>();
  reads_.run_aside(
      frozen.group, deadline,
      [log = log_, frozen, head, upto = std::min(revision, head), changes]() -> Result<void> {
        Result<LaterChanges> read = later_changes(*log, frozen, head, upto);
        if (!read) return read.error();
        *changes = std::move(*read);
        return {};
      },
      [changes, done](const Result<void>& read) {
        read ? done(std::move(*changes)) : done(read.error());
      });
}

void ListCuts::advance(ScanRequest request, Micros deadline, Callback<PageReply> done) {
  const std::optional<Pins::Moment> pin = reads_.pins().find(request.pin.list, request.group);
  if (!pin) return done(pin_is_gone());
  // Report a replica that is lost or left behind as a lost pin, so that the scan restarts and asks
  // another node.
  done = [this, group = request.group, done = std::move(done)](Result<PageReply> page) {
    if (page) return done(std::move(page));
    const bool is_left_behind = page.error().code == Errc::kNoLeader &&
                                page.error().reason == ErrorReason::kNone &&
                                !reads_.reads_here(group);
    done(is_left_behind || reads_.lost_replica(group, page.error()) ? pin_is_gone() : page.error());
  };
  const Revision revision = std::exchange(request.fresh, {}).revision;
  const Frozen frozen{
      request.group, {request.range.start, request.range.end}, pin->view, pin->settled};
  changes_upto(frozen, revision, deadline,
               [=, this, below = std::weak_ptr(pin->view)](Result<LaterChanges> changes) {
                 if (!changes) return done(changes.error());
                 const bool unchanged = changes->empty();
                 std::map<raft::GroupId, LaterChanges> by_group;
                 if (!unchanged) by_group[request.group] = std::move(*changes);
                 const auto view =
                     std::make_shared<const CutView>(below.lock(), revision, std::move(by_group));
                 const bool replaced =
                     reads_.pins().replace(request.pin.list, request.group, below, view);
                 if (unchanged) return done(PageReply{.pinned = true, .unchanged = true});
                 if (!replaced) return done(pin_is_gone());
                 reads_.page_of(view, request, deadline, done);
               });
}

}  // namespace cairn::kv
