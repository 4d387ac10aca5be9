#include "tests/stress/nodes.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "kv/store/host/store_impl.h"
#include "tests/stress/failure.h"
#include "tests/stress/model.h"
#include "tests/stress/reach.h"

namespace cairn::stress {

Nodes::Nodes(const Site& site, const RunShape& run, const LifeShape& life)
    : site_(site),
      serves_clients_(life.has_slow_client),
      options_(life.options),
      delays_(std::make_shared<Delays>(life)),
      disk_(std::make_shared<CheckedDisk>(delays_, site.syncs)),
      relay_({site.relayed}),
      log_(site.home + "/log", std::ios::app),
      stores_(run.nodes) {
  log_ << now_ms() << " a life begins: " << describe(life) << std::endl;
  options_.cluster = site.members;
  options_.log = [this](const kv::LogLine& line) {
    const std::lock_guard lock(mutex_);
    log_ << now_ms() << " node " << line.node << ": " << line.text << std::endl;
  };
  const std::string obstacle = size() > 1 ? relay_.start() : "";
  require(obstacle.empty(), obstacle);
  for (std::size_t node = 0; node < size(); ++node) open(node);
}

std::shared_ptr<kv::Store> Nodes::at(std::size_t node) const {
  const std::lock_guard lock(mutex_);
  return stores_.at(node);
}

void Nodes::set_out(std::size_t node) {
  out_ = node;
  note_cause();  // for the calls that are under way there
}

void Nodes::open(std::size_t node) {
  kv::Options options = options_;
  options.data_dir = site_.directory_of(node);
  options.on_failure = [this, node](const kv::Error& error) {
    require(node == out_ && has_harmed_a_disk, "a node fails: " + error.message());
  };
  if (!site_.members.empty()) {
    options.node_id = site_.members.at(node).id;
    options.peer =
        node == kRelayedNode ? loopback(site_.relayed.forward) : site_.members.at(node).peer;
  }
  if (serves_clients_) {
    options.client = loopback(site_.client_routes.at(node).forward);
    options.caller_syncs = false;
  }
  auto store = std::make_shared<kv::Store>(
      must(kv::StoreAccess::open(options, disk_, [delays = delays_] { delays->pause(); }),
           "opening " + options.data_dir));
  const std::lock_guard lock(mutex_);
  stores_.at(node).swap(store);
}

void Nodes::close(std::size_t node, bool was_damaged) {
  constexpr std::array<std::string_view, 4> kAlarms{"cairn_quarantines", "cairn_scrub_finds_total",
                                                    "cairn_state_divergence",
                                                    "cairn_value_file_miscounts_total"};
  const std::shared_ptr<kv::Store> store = at(node);
  for (const kv::Sample& sample : store->metrics()) {
    if (sample.value == 0) continue;
    reach(sample.name);
    require(std::ranges::count(kAlarms, sample.name) == 0 ||
                (was_damaged &&
                 (sample.name == "cairn_quarantines" || sample.name == "cairn_scrub_finds_total")),
            site_.directory_of(node) + " reports " + sample.name);
  }
  note_cause();
  store->stop();
  require(kv::StoreAccess::host(*store).await_closed(kWaitMax), "a store does not close");
}

}  // namespace cairn::stress
