// What a user may not read reaches it by no second path (hazard A3).
#include <algorithm>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/node/replica/read/scans.h"
#include "tests/kv/access/guarded_story.h"

namespace cairn::kv::sim {
namespace {

using testing::ElementsAre;
using LeaseAction = LeaseRequest::Action;
using Keys = std::vector<std::string>;

std::string key_in_cursor(const std::string& cursor) {
  return decode_cursor(decode_list_cursor(cursor).value().position).value().key;
}

/// Reads all pages, and checks that every cursor names a key that was given.
Keys listed(GuardedStory& story, const Caller& who, NodeId at, ScanOptions options) {
  Keys keys;
  while (true) {
    const ScanResult page = story.finish(story.world.scan(at, options, who)).value();
    EXPECT_LE(page.items.size(), options.limit);
    for (const Item& item : page.items) keys.push_back(item.key);
    if (!page.next) return keys;
    EXPECT_EQ(key_in_cursor(*page.next), keys.back());
    options.cursor = *page.next;
  }
}

TEST(Secrecy, ListsAndCounts_HaveExactlyTheReadableKeys_A3) {
  GuardedStory story(1, 4, 3);
  ASSERT_TRUE(story.open());
  Keys all;
  for (const char* first : {"a", "b", "c", "\xff"})
    for (const char* rest : {"", "a", "aa", "ab", "b", "\xff", "\xff\xff"})
      ASSERT_TRUE(story.put(1, all.emplace_back(std::string(first) + rest), "v"));
  const Caller ann = story.add_user("ann", {});
  for (const std::uint64_t seed : seeds(40)) {
    SCOPED_TRACE(replay(seed));
    std::mt19937_64 random(seed);
    const auto key = [&] { return all[random() % all.size()]; };
    std::vector<Grant> grants{on("", "w")};
    for (std::size_t n = random() % 6; n > 0; --n) grants.push_back(on(key().substr(0, 2), "r"));
    story.set_rights("ann", grants);
    ScanOptions options{.limit = static_cast<std::uint32_t>(1 + random() % 5),
                        .reverse = seed % 2 == 0};
    if (seed % 3 == 0) options.prefix = key().substr(0, 1);
    if (seed % 3 == 1) options.start = key();
    Keys expected;
    for (const std::string& k : all) {
      const auto reads = [&](const Grant& g) { return g.read && k.starts_with(g.prefix); };
      if (k.starts_with(options.prefix) && k >= options.start && std::ranges::any_of(grants, reads))
        expected.push_back(k);
    }
    if (options.reverse) std::ranges::reverse(expected);
    const NodeId at = 1 + seed % 4;
    const auto reads_a_part = [&](const Grant& g) {
      const KeyRange asked = range_of_prefix(options.prefix, options.start, options.end);
      return g.read && !intersection(range_of_prefix(g.prefix), asked).empty();
    };
    if (std::ranges::none_of(grants, reads_a_part)) {
      EXPECT_THAT(told(story.finish(story.world.scan(at, options, ann))),
                  refused("forbidden", "read"));
      continue;
    }
    EXPECT_EQ(listed(story, ann, at, options), expected);
    options.count_only = true;
    EXPECT_EQ(story.finish(story.world.scan(at, options, ann)).value().count, expected.size());
  }
}

TEST(Secrecy, ACursorAndASnapshot_FollowTheRightsOfNow) {
  GuardedStory story(2, 1);
  ASSERT_TRUE(story.open());
  for (const char* key : {"a/1", "a/2", "b/1", "c/1"}) ASSERT_TRUE(story.put(1, key, "v"));
  const Caller ann = story.add_user("ann", {on("", "r")});
  const auto cursor = story.finish(story.world.scan(1, {.limit = 1}, ann)).value().next.value();
  std::shared_ptr<const PartitionsView> view;
  story.world.node(1).view(
      {}, [&view](const auto& taken) { view = taken.value(); }, ann);
  ASSERT_TRUE(story.world.run_until([&] { return view != nullptr; }, seconds{5}));
  EXPECT_EQ(told(view->get("b/1")), "ok");

  story.set_rights("ann", {on("a/", "r"), on("c/", "r")});
  EXPECT_THAT(listed(story, ann, 1, {.cursor = cursor}), ElementsAre("a/2", "c/1"));
  EXPECT_THAT(told(view->get("b/1")), refused("forbidden"));
  EXPECT_EQ(view->scan({}).value().items.size(), 3u);

  story.remove_user("ann");
  EXPECT_THAT(told(story.finish(story.world.scan(1, {.cursor = cursor}, ann))),
              refused("unauthenticated", "revoked"));
  EXPECT_THAT(told(view->scan({})), refused("unauthenticated", "revoked"));
  view.reset();
}

TEST(Secrecy, APrefixDelete_TellsNoKeyToOneWhoMayOnlyWrite) {
  GuardedStory story(3, 1);
  ASSERT_TRUE(story.open());
  for (const char* key : {"a/1", "a/2", "a/3"}) ASSERT_TRUE(story.put(1, key, "v"));
  const Caller ann = story.add_user("ann", {on("a/", "w")});
  const auto first = story.finish(story.world.remove_prefix(1, "a/", {.limit = 1}, ann)).value();
  EXPECT_EQ(key_in_cursor(first.next.value()), "");
  EXPECT_EQ(story.finish(story.world.remove_prefix(1, "a/", {.cursor = *first.next}, ann))
                .value()
                .deleted,
            2u);
}

TEST(Secrecy, AWatch_GetsOnlyReadableEvents_AndEndsWithItsRights_K12) {
  GuardedStory story(4);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {on("a/", "r")});
  const auto poll = [&](const std::string& cursor) {
    auto call = story.world.request(
        2, EventsRequest{.watch = {.cursor = cursor}, .wait = seconds{60}}, ann);
    story.world.run_for(seconds{1});
    return call;
  };
  const auto first = poll("");
  ASSERT_TRUE(story.put(1, "b/1", "v"));
  story.world.run_for(seconds{1});
  EXPECT_FALSE(first->done()) << "a hidden event does not end the wait";
  ASSERT_TRUE(story.finish(story.world.write(1, WriteBatch().put("a/1", "v").put("b/2", "v"))));
  const EventBatch batch = story.finish(first).value();
  ASSERT_EQ(batch.events.size(), 1u);
  EXPECT_EQ(batch.events[0].item.key, "a/1");
  EXPECT_FALSE(batch.events[0].cursor.empty());

  const auto second = poll(batch.cursor);
  story.set_rights("ann", {on("b/", "r")});
  ASSERT_TRUE(story.finish(story.world.write(1, WriteBatch().put("a/2", "v").put("b/3", "v"))));
  const EventBatch later = story.finish(second).value();
  ASSERT_EQ(later.events.size(), 1u);
  EXPECT_EQ(later.events[0].item.key, "b/3");

  const auto third = poll(later.cursor);
  story.set_rights("ann", {});
  EXPECT_THAT(told(story.finish(third, seconds{1})), refused("forbidden"));
  story.world.run_for(milliseconds{100});
  EXPECT_EQ(story.metric(2, "cairn_watch_polls"), 0);
}

TEST(Secrecy, AWatchFromBeforeInit_GetsNothingAfterIt) {
  GuardedStory story(5);
  ASSERT_TRUE(story.up() && story.at_level());
  bool taken = false;
  const EventsRequest asked{.wait = seconds{20}, .take = [&taken](const EventBatch& batch) {
                              taken = taken || !batch.events.empty();
                              return true;
                            }};
  const auto poll = story.world.request(2, asked, stranger());
  story.world.run_for(seconds{1});
  ASSERT_TRUE(story.ask(1, AuthRequest{.action = AuthAction::kInit}));
  ASSERT_TRUE(story.put(1, "k", "v"));
  EXPECT_THAT(told(story.finish(poll)), refused("unauthenticated"));
  EXPECT_FALSE(taken);
}

TEST(Secrecy, ALease_IsJudgedByItsKeys_A1_A3) {
  for (const std::uint32_t keys_partition : {0u, 1u}) {
    GuardedStory story(6, 3, 2);
    ASSERT_TRUE(story.open());
    const Caller ann = story.add_user("ann", {on("a", "rwl")});
    const Caller bob = story.add_user("bob", {on("b", "rwl")});
    LeaseId id = 1;  // its home is to be partition 0, so that the second round makes a branch
    while ((id & 0xfff) != 0)
      id = story.as(ann, 2, LeaseRequest{.action = LeaseAction::kGrant, .ttl = seconds{60}})
               .value()
               .id;
    const auto ask = [&](const Caller& who, LeaseAction action) {
      return story.as(who, 3, LeaseRequest{.action = action, .id = id});
    };
    const std::string anns = story.key_in(keys_partition, "a"),
                      bobs = story.key_in(keys_partition, "b");
    EXPECT_EQ(story.put_as(ann, 2, anns, {.lease = id}), "ok");
    EXPECT_THAT(ask(ann, LeaseAction::kInspect).value().keys, ElementsAre(anns));
    EXPECT_THAT(ask(bob, LeaseAction::kInspect).value().keys, ElementsAre());
    EXPECT_EQ(told(ask(ann, LeaseAction::kKeepAlive)), "ok");
    EXPECT_THAT(told(ask(bob, LeaseAction::kKeepAlive)),
                refused("forbidden", "a key of this lease"));
    EXPECT_THAT(told(ask(bob, LeaseAction::kRevoke)), refused("forbidden", "a key of this lease"));
    EXPECT_EQ(story.get(1, anns), "v");

    EXPECT_EQ(story.put_as(bob, 2, bobs, {.lease = id}), "ok");
    EXPECT_THAT(told(ask(bob, LeaseAction::kRevoke)), refused("forbidden"));
    EXPECT_TRUE(ask(ann, LeaseAction::kInspect).value().filtered);
    story.change({.action = AuthAction::kPutUser, .name = "another"});  // so ann is judged again
    EXPECT_EQ(told(ask(ann, LeaseAction::kKeepAlive)), "ok") << "bob cannot make her key expire";
    EXPECT_EQ(story.put_as(ann, 2, anns), "ok") << "it takes the key off the lease";
    story.change({.action = AuthAction::kPutUser, .name = "a-third"});
    EXPECT_EQ(told(ask(ann, LeaseAction::kKeepAlive)), "ok") << "she granted it";
    const LeaseList bobs_leases = story.as(bob, 3, LeaseListRequest()).value();
    EXPECT_TRUE(bobs_leases.filtered && bobs_leases.leases.empty());
    EXPECT_FALSE(story.as(ann, 3, LeaseListRequest()).value().leases.empty());
    EXPECT_EQ(told(ask(ann, LeaseAction::kRevoke)), "ok") << "bob cannot keep her from it";
    EXPECT_EQ(story.get(1, anns) + story.get(1, bobs), "v-");
  }
}

TEST(Secrecy, IdempotencyKeysAndSessions_BelongToTheirUser) {
  GuardedStory story(7);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {on("", "rwl")}),
               bob = story.add_user("bob", {on("", "rwl")});
  const NodeId at = story.other_than(story.leader_up());
  const auto add = [&](const Caller& who) {
    return story.as(who, at, Txn{.then = {TxnOp::add("n", 1)}, .idempotency_key = "same"}).value();
  };
  EXPECT_EQ(add(ann).results.at(0).number, 1);
  EXPECT_EQ(add(bob).results.at(0).number, 2);
  EXPECT_TRUE(add(ann).replayed);
  const LockRequest acquire{
      .action = LockRequest::Action::kAcquire, .name = "l", .idempotency_key = "same"};
  EXPECT_TRUE(story.as(ann, at, acquire).value().granted);
  EXPECT_FALSE(story.as(bob, at, acquire).value().granted);

  const auto submit = [&](const Caller& who, const Command& command) {
    return story
        .finish(story.world.call<Answer>(at,
                                         [=](Node& node, Callback<Answer> done) {
                                           node.client_command(command, 0, {}, std::move(done),
                                                               who);
                                         }))
        .value();
  };
  ASSERT_FALSE(submit(ann, open_session_command(7)).error);
  WriteOptions previous{.return_previous = true};
  Command numbered = put_command("n", "v", previous);
  numbered.session = {7, 1, 0};
  EXPECT_EQ(submit(ann, numbered).previous.value().value, "2");
  // What a client writes into these fields counts for nothing.
  numbered.principal =
      story.as(ann, 1, AuthRequest{.action = AuthAction::kWhoAmI}).value().users.at(0).id;
  numbered.node_session = true;
  EXPECT_TRUE(submit(bob, numbered).session_unknown);
}

TEST(FilteredList, ShowsAllItsReadableRangesAtOneRevision) {
  for (const std::uint32_t partitions : {1U, 3U}) {
    GuardedStory s(1, 4, partitions);
    ASSERT_TRUE(s.open());
    const Caller ann = s.add_user("ann", {on("a/", "r"), on("c/", "r")});
    const Txn count_up{.then = {TxnOp::add("a/n", 1), TxnOp::add("b/n", 1), TxnOp::add("c/n", 1)}};
    ASSERT_TRUE(s.ask(1, count_up));
    for (int round = 0; round < 40; ++round) {
      const auto counting = s.world.request(1, count_up);
      s.world.run_for(Time(50 * round));
      const ScanResult page = s.finish(s.world.scan(round % 4 + 1, {}, ann)).value();
      ASSERT_EQ(page.items.size(), 2U);
      EXPECT_EQ(page.items[0].value, page.items[1].value);
      EXPECT_EQ(page.served.path, ReadPath::kReadIndex);
      ASSERT_TRUE(s.finish(counting));
    }
    const ScanResult first = s.finish(s.world.scan(1, {.limit = 1}, ann)).value();
    ASSERT_TRUE(s.ask(1, count_up));
    const ScanResult rest = s.finish(s.world.scan(2, {.cursor = first.next.value()}, ann)).value();
    EXPECT_EQ(rest.items.at(0).value, first.items.at(0).value);
    EXPECT_EQ(rest.revision, first.revision);
    EXPECT_EQ(s.finish(s.world.scan(3, {.count_only = true}, ann)).value().count, 2U);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
