// What visitors read, and what the log says that they should have seen.
#include <algorithm>
#include <utility>

#include "kv/sim/workloads/visitors.h"
#include "kv/sim/workloads/witness.h"

namespace cairn::kv::sim {

namespace {

std::string described(std::size_t have, std::size_t want) {
  return "saw " + std::to_string(have) + " items, the log has " + std::to_string(want) +
         " or others";
}

/// Of the items with our prefix, in the order of the question, those behind `after`.
std::vector<Item> items_behind(const Model& model, const std::string& prefix, raft::Index index,
                               const std::string& after, bool reverse) {
  std::vector<Item> items = model.at_prefix(prefix, index);
  if (reverse) std::reverse(items.begin(), items.end());
  if (!after.empty())
    std::erase_if(items, [&](const Item& i) { return reverse ? i.key >= after : i.key <= after; });
  return items;
}

bool same_items(const std::vector<Item>& seen, const std::vector<Item>& all) {
  return seen.size() <= all.size() &&
         std::equal(seen.begin(), seen.end(), all.begin(),
                    [](const Item& a, const Item& b) { return same_item(a, b); });
}

}  // namespace

void Visitors::read_recent(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "get from a revision on");
  visit->fresh = false;
  const std::string key = pick_key(v.random);
  ReadOptions options;
  options.timeout = plan_.timeout;
  options.consistency = Consistency::kEventual;
  options.min_revision = v.newest;
  world_.get(v.at, key, options)->then = [this, visitor, visit, key,
                                          least = v.newest](const Call<ReadResult>& done) {
    if (done.ok())
      visit->says = [key, least, seen = **done.answer](const Model& model, raft::Index index) {
        if (seen.revision < least) return "older than what was asked for";
        return same_item(model.at(key, index), seen.item) ? "" : "the log says otherwise";
      };
    ended(visitor, visit, done);
  };
}

void Visitors::read_view(std::size_t visitor) {
  if (plan_.reshards()) return number(visitor);  // A view may have any partition's revision.
  const VisitPtr visit = begin_visit(visitor, "frozen view");
  ReadOptions options;
  options.timeout = plan_.timeout;
  const auto call = world_.call<ScanResult>(
      visitors_[visitor].at, [this, options](Node& node, Callback<ScanResult> done) {
        node.view(options, [this, done = std::move(done)](
                               const Result<std::shared_ptr<const PartitionsView>>& view) {
          ScanOptions all;
          all.prefix = prefix_;
          done(view ? (*view)->scan(all) : Result<ScanResult>(view.error()));
        });
      });
  call->then = [this, visitor, visit](const Call<ScanResult>& done) {
    if (done.ok())
      visit->says = [this, seen = (**done.answer).items](const Model& model, raft::Index index) {
        const auto all = model.at_prefix(prefix_, index);
        const bool same = seen.size() == all.size() && same_items(seen, all);
        return same ? std::string() : described(seen.size(), all.size());
      };
    ended(visitor, visit, done);
  };
}

void Visitors::page(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "page");
  ScanOptions options;
  options.prefix = prefix_;
  options.read.timeout = plan_.timeout;
  options.limit = static_cast<std::uint32_t>(v.random.between(1, 3));
  if (v.cursor.empty()) {
    v.reverse = chance(v.random, 400);
    v.last_key.clear();
  }
  options.reverse = v.reverse;
  options.cursor = std::exchange(v.cursor, {});
  const auto call = world_.scan(v.at, options);
  call->then = [this, visitor, visit, options,
                after = std::exchange(v.last_key, {})](const Call<ScanResult>& done) {
    if (done.ok()) {
      const ScanResult& result = **done.answer;
      visit->fresh = result.served.path != ReadPath::kPinned;
      if (result.next && !result.items.empty()) {
        visitors_[visitor].cursor = *result.next;
        visitors_[visitor].last_key = result.items.back().key;
      }
      visit->says = [this, options, after, seen = result](const Model& model, raft::Index index) {
        const auto all = items_behind(model, prefix_, index, after, options.reverse);
        const std::size_t want = std::min<std::size_t>(all.size(), options.limit);
        if (seen.items.size() != want || !same_items(seen.items, all))
          return described(seen.items.size(), all.size());
        return std::string(seen.next || want == all.size() ? "" : "says that no more are there");
      };
    }
    ended(visitor, visit, done);
  };
}

void Visitors::count(std::size_t visitor) {
  const VisitPtr visit = begin_visit(visitor, "count");
  ScanOptions options;
  options.prefix = prefix_;
  options.read.timeout = plan_.timeout;
  options.count_only = true;
  options.limit = 1;
  world_.scan(visitors_[visitor].at, options)->then = [this, visitor,
                                                       visit](const Call<ScanResult>& done) {
    if (done.ok())
      visit->says = [this, seen = (**done.answer).count](const Model& model, raft::Index index) {
        const std::size_t all = model.at_prefix(prefix_, index).size();
        return seen == all ? std::string() : described(seen, all);
      };
    ended(visitor, visit, done);
  };
}

}  // namespace cairn::kv::sim
