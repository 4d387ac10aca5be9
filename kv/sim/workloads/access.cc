// An administrator creates and revokes tokens, while users write and read with them. Once a
// revocation has been acknowledged, nothing that was sent with the token is committed, no
// linearizable read with it begins and succeeds, and no read with it sees what was committed later
// (hazard A5). Anonymous access counts as a token that `auth init` revokes. Every second user has
// rights on only two prefixes of each key area, which split that user's scans into ranges.
#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class AccessWorkload final : public Workload {
 public:
  explicit AccessWorkload(Scene& scene)
      : Workload(scene, "ACCESS", "access", 5,
                 {"access-tokens-ended", "access-writes", "access-reads", "access-refusals",
                  "access-ended-during-a-call", "access-entries-refused", "access-partial-lists"}) {
    badges_.push_back({.who = {.kind = Caller::Kind::kGuest}, .usable = true});
  }

 private:
  using Action = AuthRequest::Action;
  /// A user with a role and a token of its own.
  struct Badge {
    std::string name{};
    Caller who{};
    std::uint64_t token_id = 0;
    bool usable = false;
    std::optional<Time> ending{};  // when the token's revocation was first requested
    std::optional<Time> ended{};   // when the revocation was acknowledged
    std::vector<Grant> grants{};
    // When each node process first accepted a write with the token.
    std::map<LifeId, Time> known{};

    [[nodiscard]] bool covers(const std::string& key) const {
      const auto has_key = [&key](const Grant& grant) { return key.starts_with(grant.prefix); };
      return grants.empty() || std::ranges::any_of(grants, has_key);
    }
  };

  void act(Actor& actor) override {
    if (actor.number == 0) return administer(actor);
    KeyArea& area = pick_area(actor);
    if (actor.number == 1) return scribble(actor, area);
    // Half of the calls use the token that is revoked next, or the token that was just revoked.
    const std::size_t back = chance(actor.random, 500) ? actor.random.between(1, 2) : 0;
    const std::size_t oldest = chance(actor.random, 100) ? 0 : next_to_end_ + 1;
    Badge& badge = badges_[std::min(oldest - std::min(back, oldest), badges_.size() - 1)];
    if (!badge.usable) return rest(actor);
    chance(actor.random, 500) ? write(actor, area, badge) : read(actor, area, badge);
  }

  // --- the administrator. Each step is repeated until it is answered.

  void administer(Actor& actor) {
    if (next_to_end_ == 0 || (badges_.back().usable && badges_.size() > next_to_end_ + 1))
      return end_badge(actor, badges_[next_to_end_]);
    if (badges_.back().usable) badges_.push_back({.name = "u" + std::to_string(badges_.size())});
    Badge& badge = badges_.back();
    badge.grants = grants_of(badges_.size());
    const AuthRequest role{.action = Action::kPutRole, .name = badge.name, .grants = badge.grants};
    change(actor, role, [this, &actor, &badge](const AuthState&) {
      const AuthRequest user{.action = Action::kPutUser, .name = badge.name, .roles = {badge.name}};
      change(actor, user, [this, &actor, &badge](const AuthState&) { issue(actor, badge); });
    });
  }

  std::vector<Grant> grants_of(std::size_t number) {
    if (number % 2 == 0) return {{.prefix = "access/", .read = true, .write = true}};
    std::vector<Grant> grants;
    for (const KeyArea& area : areas())
      for (const char* const part : {"k2", "x/"})
        grants.push_back({.prefix = area.prefix + part, .read = true, .write = true});
    return grants;
  }

  void issue(Actor& actor, Badge& badge) {
    change(actor, {.action = Action::kCreateToken, .name = badge.name},
           [this, &actor, &badge](const AuthState& made) {
             badge.who = {.kind = Caller::Kind::kGuest,
                          .login = std::make_shared<Login>(Credentials{made.secret})};
             badge.token_id = made.tokens.front().id;
             badge.usable = true;
             rest(actor);
           });
  }

  void end_badge(Actor& actor, Badge& badge) {
    static constexpr std::array kWays{Action::kRevokeToken, Action::kRemoveUser,
                                      Action::kRemoveRole};
    const Action way =
        next_to_end_ == 0 ? Action::kRestoreAdmin : kWays[actor.random.next() % kWays.size()];
    if (!badge.ending) badge.ending = world().now();
    change(actor, {.action = way, .name = badge.name, .token_id = badge.token_id},
           [this, &actor, &badge](const AuthState&) {
             badge.ended = world().now();
             ++next_to_end_;
             reached("access-tokens-ended");
             rest(actor);
           });
  }

  void change(Actor& actor, AuthRequest asked, std::function<void(const AuthState&)> then) {
    asked.timeout = plan().timeout;
    await(actor, "change of rights", and_other_groups(areas().front()),
          world().request(actor.at, std::move(asked)),
          [this, &actor, then = std::move(then)](const Span&, const Result<AuthState>& state) {
            state ? then(*state) : rest(actor);
          });
  }

  // --- the users

  /// Checks a refusal. Only a node that has not learned of a valid token may refuse it, which
  /// cannot happen in a run without faults.
  template <class T>
  void judge_refusal(const Span& span, const Badge& badge, const Result<T>& result) {
    if (badge.ended && *badge.ended > span.begin) reached("access-ended-during-a-call");
    if (!refused_with(result, Errc::kUnauthenticated) && !refused_with(result, Errc::kForbidden))
      return;
    reached("access-refusals");
    const auto known = badge.known.find(world().life_of(span.node));
    const bool has_heard = known != badge.known.end() && known->second < span.begin;
    if ((plan().calm || has_heard) && !badge.ending) fail(span, "a valid token was refused");
  }

  void write(Actor& actor, KeyArea& area, Badge& badge) {
    const std::string key = pick_key(actor, area), value = new_value();
    const auto then = [this, &actor, &area, &badge, value, allowed = badge.covers(key),
                       life = world().life_of(actor.at)](const Span& span,
                                                         const Result<PutResult>& result) {
      rest(actor);
      if (allowed) judge_refusal(span, badge, result);
      if (result && !allowed) fail(span, "wrote a key on which its user has no right");
      if (result && life != 0) badge.known.emplace(life, span.end);
      if (result) reached("access-writes");
      if (result && badge.token_id != 0) worked(area);
      expect(span, [this, span, &badge, value, result](const Model& model) -> std::string {
        const std::vector<raft::Index> entries = model.writes_of(value);
        if (entries.size() > 1) return "took effect twice";
        if (entries.empty()) return result ? "was answered, but took no effect" : "";
        if (!may_have_happened(result)) return "was refused, but took effect";
        return check_before_end(badge, span.group, entries.front(), "took effect");
      });
    };
    await(actor, "put with a token", and_metadata_group(area),
          world().put(actor.at, key, value, {.timeout = plan().timeout}, badge.who), then,
          {Errc::kUnauthenticated, Errc::kForbidden});
  }

  void read(Actor& actor, KeyArea& area, const Badge& badge) {
    const bool strong = chance(actor.random, 500);
    const ReadOptions options{
        .consistency = strong ? Consistency::kLinearizable : Consistency::kEventual,
        .timeout = plan().timeout};
    const auto then = [this, &actor, &area, &badge, strong](const Span& span,
                                                            const Result<ScanResult>& result) {
      rest(actor);
      judge_refusal(span, badge, result);
      if (result && strong && !badge.ending) expect_readable(span, area, badge, result->items);
      if (!result || result->items.empty()) return;
      reached("access-reads");
      if (strong && badge.ended && *badge.ended < span.begin)
        fail(span, "a linearizable read succeeded after the end of its token was answered");
      Revision newest = 0;
      for (const Item& item : result->items) newest = std::max(newest, item.mod_revision);
      expect(span, [this, span, &badge, newest](const Model& model) {
        return check_before_end(badge, span.group, model.index_of(newest), "saw an entry");
      });
    };
    await(actor, "list with a token", and_metadata_group(area),
          world().scan(actor.at, {.prefix = area.prefix, .read = options}, badge.who), then,
          {Errc::kUnauthenticated, Errc::kForbidden});
  }

  void expect_readable(const Span& span, const KeyArea& area, const Badge& badge,
                       const std::vector<Item>& seen) {
    if (badge.grants.size() > 1) reached("access-partial-lists");
    expect(span, [span, &area, &badge, seen](const Model& model) {
      return check_some_moment(span, [&](raft::Index index) {
        std::vector<Item> readable = model.at_prefix(area.prefix, index);
        std::erase_if(readable, [&badge](const Item& item) { return !badge.covers(item.key); });
        return check_items(seen, readable);
      });
    });
  }

  std::string check_before_end(const Badge& badge, raft::GroupId group, raft::Index index,
                               const std::string& what) const {
    if (index == 0) return what + " that the log does not have";
    const Time committed = committed_at(group, index);
    if (!badge.ended || committed <= *badge.ended) return {};
    return what + " at " + in_ms(committed) + ", but the end of its token was answered at " +
           in_ms(*badge.ended);
  }

  void judge_together(const Models& /*models*/) override {
    for (const auto& [group, log] : scene().ledger.committed())
      for (const CommittedEntry& entry : log)
        if (entry.answer && entry.answer->error == Errc::kForbidden)
          reached("access-entries-refused");
  }

  std::deque<Badge> badges_;  // in the order in which they are revoked
  std::size_t next_to_end_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_access_workload(Scene& scene) {
  return std::make_unique<AccessWorkload>(scene);
}

}  // namespace cairn::kv::sim
