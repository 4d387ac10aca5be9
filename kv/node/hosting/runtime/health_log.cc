#include "kv/node/hosting/runtime/health_log.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "kv/command/codec/lease_id.h"
#include "kv/command/util/plain_text.h"
#include "kv/node/hosting/runtime/peer_trouble.h"
#include "net/loop/lookup_failures.h"

namespace cairn::kv {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr microseconds kLinkHold = milliseconds{500};
/// A new peer has this long to connect, since nodes that start together do not all listen at once.
constexpr microseconds kFirstContact = std::chrono::seconds{3};
/// A group is logged as leaderless only after this long, so that a normal election is not reported.
constexpr microseconds kLeaderlessHold = milliseconds{1500};
constexpr microseconds kLeadsHold = milliseconds{500};
constexpr microseconds kClockHold = std::chrono::seconds{3};
constexpr milliseconds kClockOff{1000};
constexpr milliseconds kClockFine{800};
constexpr std::size_t kRangesTold = 8;

/// Lists the peers that are down, with their addresses.
std::string unreachable(const std::vector<HealthFacts::Peer>& peers) {
  std::string all;
  for (const HealthFacts::Peer& peer : peers)
    if (!peer.up)
      all += (all.empty() ? "node " : ", node ") + std::to_string(peer.node) + " (" + peer.address +
             ")";
  return all;
}

/// Says whether the peer's name is not resolved. Such a node may well be running, so the log must
/// not advise giving it up.
bool lacks_address(const HealthFacts::Peer& peer) {
  return peer.trouble == net::kUnresolved.sentence || peer.trouble == net::kLookupPending.sentence;
}

std::string advice_for_quorum(const std::vector<HealthFacts::Peer>& peers) {
  const std::string missing = unreachable(peers);
  if (missing.empty()) return "all nodes are connected, so one should be elected soon";
  if (std::ranges::any_of(peers, lacks_address))
    return "check the name servers, and the names of " + missing;
  return "start " + missing + ", or if a majority is lost for good: kvctl recover";
}

std::string advice_for_missing(NodeNumber node, bool founded) {
  if (!founded)
    return "start it, or correct its address in --cluster: a new cluster needs all its initial "
           "members";
  return "start it, or if it is lost for good: kvctl member replace " + std::to_string(node) +
         " NEW-ID=HOST:PORT";
}

}  // namespace

std::string group_list(const std::vector<raft::GroupId>& groups, const PartitionMap& map) {
  std::vector<std::uint32_t> numbers;
  for (const raft::GroupId group : groups) {
    if (group == kMetadataGroup) continue;
    const std::uint32_t partition = map.partition_of_group(group);
    // A group that has just left the partition map is shown under its former number.
    numbers.push_back(partition != kNoPartition ? partition : partition_in(group));
  }
  std::sort(numbers.begin(), numbers.end());
  const bool metadata = numbers.size() < groups.size();
  std::string text;
  std::size_t named = 0;
  for (std::size_t ranges = 0; named < numbers.size() && ranges < kRangesTold; ++ranges) {
    std::size_t last = named;
    while (last + 1 < numbers.size() && numbers[last + 1] == numbers[last] + 1) ++last;
    text += (text.empty() ? "" : ", ") + std::to_string(numbers[named]);
    if (last > named) text += "-" + std::to_string(numbers[last]);
    named = last + 1;
  }
  if (!numbers.empty()) text.insert(0, numbers.size() == 1 ? "partition " : "partitions ");
  if (named < numbers.size()) text += " and " + std::to_string(numbers.size() - named) + " more";
  if (metadata) text += text.empty() ? "the metadata group" : " and the metadata group";
  return text;
}

std::string unreached_text(const std::vector<PeerStatus>& peers) {
  std::string all;
  for (const PeerStatus& peer : peers) {
    if (peer.up) continue;
    all += (all.empty() ? "node " : ", node ") + std::to_string(peer.node) + " (" + peer.address +
           "): " + (peer.trouble.empty() ? "no answer yet" : peer.trouble);
  }
  return all;
}

std::string span_text(microseconds span) {
  const double seconds = std::chrono::duration<double>(span).count();
  if (seconds < 120) return fixed_text(seconds, seconds < 10 ? 1 : 0) + " s";
  if (seconds < 7200) return fixed_text(seconds / 60, 0) + " min";
  return fixed_text(seconds / 3600, 0) + " h";
}

HealthLog::HealthLog(const PartitionMap& map, std::function<void(LogLine)> write)
    : map_(map),
      write_(std::move(write)),
      leaderless_({}, kLeaderlessHold),
      leads_({}, kLeadsHold),
      clock_off_(false, kClockHold) {}

void HealthLog::say(LogLine::Level level, const char* event, std::string text) const {
  write_({level, std::move(text), event});
}

void HealthLog::look(const HealthFacts& facts, Micros now) {
  look_at_peers(facts, now);
  look_at_leaders(facts, now);
  look_at_clock(facts.clock_offset, now);
}

void HealthLog::look_at_peers(const HealthFacts& facts, Micros now) {
  std::erase_if(peers_, [&](const auto& known) {
    return std::none_of(facts.peers.begin(), facts.peers.end(),
                        [&](const HealthFacts::Peer& peer) { return peer.node == known.first; });
  });
  for (const HealthFacts::Peer& peer : facts.peers) {
    Peer& known =
        peers_.try_emplace(peer.node, Peer{now, {Link::kUnknown, kLinkHold}}).first->second;
    const bool is_first = known.link.value() == Link::kUnknown;
    const bool is_early = is_first && now - known.met < kFirstContact;
    const Link link = peer.up ? Link::kUp : is_early ? Link::kUnknown : Link::kDown;
    const auto lasted = known.link.look(link, now);
    if (!lasted) continue;
    const std::string who = "node " + std::to_string(peer.node) + " (" + peer.address + ")";
    if (peer.up)
      say(LogLine::Level::kInfo, "peer_up",
          who + (is_first ? " is connected" : " is back after " + span_text(*lasted)));
    else if (peer.trouble == kPeerHasNotAdmitted)
      say(LogLine::Level::kWarning, "peer_down",
          who + ": " + peer.trouble +
              (facts.founded ? "; see whether kvctl member list there has this node"
                             : "; add this node with kvctl member add"));
    else
      say(LogLine::Level::kWarning, "peer_down",
          who + " cannot be reached" + (peer.trouble.empty() ? "" : ": " + peer.trouble) + "; " +
              (lacks_address(peer) ? "check the name servers first, then " : "") +
              advice_for_missing(peer.node, facts.founded));
  }
}

void HealthLog::look_at_leaders(const HealthFacts& facts, Micros now) {
  if (const auto lasted = leaderless_.look(facts.leaderless, now)) {
    if (facts.leaderless.empty()) {
      say(LogLine::Level::kInfo, "quorum_found",
          "every partition here has a leader again, after " + span_text(*lasted));
    } else {
      say(LogLine::Level::kError, "quorum_lost",
          group_list(facts.leaderless, map_) + (facts.leaderless.size() == 1 ? " has" : " have") +
              " no leader: writes there fail; " + advice_for_quorum(facts.peers));
    }
  }
  if (leads_.look(facts.leads, now))
    say(LogLine::Level::kInfo, "leads",
        facts.leads.empty() ? "leads no partition" : "leads " + group_list(facts.leads, map_));
}

void HealthLog::look_at_clock(milliseconds offset, Micros now) {
  const bool off = std::abs(offset.count()) > (clock_off_.value() ? kClockFine : kClockOff).count();
  if (!clock_off_.look(off, now)) return;
  if (off)
    say(LogLine::Level::kWarning, "clock_off",
        "its clock is " + span_text(microseconds(std::abs(offset.count()) * 1000)) +
            (offset.count() > 0 ? " ahead of" : " behind") +
            " the other nodes': set it by NTP (chronyc tracking, timedatectl)");
  else
    say(LogLine::Level::kInfo, "clock_fine", "its clock agrees with the other nodes' again");
}

}  // namespace cairn::kv
