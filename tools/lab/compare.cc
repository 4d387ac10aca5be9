#include "tools/lab/compare.h"

#include <algorithm>
#include <cstdio>
#include <map>

namespace cairn::lab {

namespace {

constexpr int kNodes = 5;
constexpr int kCallsOfASite = 40;  // about

RunOptions calm(const Protocol& protocol, const Overrides& asked, int write_percent) {
  RunOptions options;
  Overrides& overrides = options.overrides;
  overrides = asked;
  const std::vector<int>& sizes = protocol.sizes;
  const bool usual = std::count(sizes.begin(), sizes.end(), kNodes) > 0;
  overrides.nodes = asked.nodes.value_or(usual ? kNodes : sizes.back());
  overrides.links = asked.links.value_or("eu-us");
  std::string error;
  const Links links = find_links(*overrides.links, *overrides.nodes, error).value();
  const Time timeout = pace_of(links).patience;
  overrides.clients = static_cast<int>(links.sites.size());
  overrides.keys = protocol.transactions ? 2 : 1;
  overrides.write_percent = write_percent;
  overrides.jitter = overrides.loss = 0.0;
  overrides.disk_sync = asked.disk_sync.value_or(Time{200});
  overrides.faults.emplace();
  overrides.think = timeout;
  overrides.length = timeout * kCallsOfASite;
  return options;
}

Time median(std::vector<Time> times) {
  if (times.empty()) return Time{0};
  std::nth_element(times.begin(), times.begin() + static_cast<std::ptrdiff_t>(times.size() / 2),
                   times.end());
  return times[times.size() / 2];
}

std::vector<Time> latency_by_site(const Record& record) {
  std::vector<Time> medians;
  for (int site = 0; site < static_cast<int>(record.setting.links.sites.size()); ++site) {
    std::vector<Time> times;
    for (const CallRecord& call : record.calls) {
      if (call.done() && !call.last_look && call.site == site) {
        times.push_back(call.returned - call.invoked);
      }
    }
    medians.push_back(median(std::move(times)));
  }
  return medians;
}

double messages_a_call(const Record& record) {
  // The last calls are still sending messages after clients have stopped asking.
  const Time until = record.setting.calls_until + 2 * record.pace.patience;
  const auto messages =
      std::count_if(record.messages.begin(), record.messages.end(), [&](const MessageRecord& m) {
        return !m.background && m.sent >= record.setting.calls_from && m.sent < until;
      });
  const auto calls = std::count_if(record.calls.begin(), record.calls.end(),
                                   [](const CallRecord& call) { return !call.last_look; });
  return calls == 0 ? 0 : static_cast<double>(messages) / static_cast<double>(calls);
}

/// A write of the second site during which, and for a while around it, nobody else asks.
void find_example(const Record& record, Price& price) {
  const Time around = record.pace.beat;
  const int site = record.setting.links.sites.size() > 1 ? 1 : 0;
  for (const CallRecord& call : record.calls) {
    if (!call.done() || call.site != site || call.last_look) continue;
    const bool alone = std::all_of(
        record.calls.begin(), record.calls.end(), [&call, around](const CallRecord& other) {
          return &other == &call || other.returned + around < call.invoked ||
                 other.invoked > call.returned + around;
        });
    if (!alone && price.example.done()) continue;
    price.example = call;
    price.messages.clear();
    for (const MessageRecord& m : record.messages) {
      if (!m.background && m.sent >= call.invoked && m.sent <= call.returned + around) {
        price.messages.push_back(m);
      }
    }
    // Not the first ones: clients have found out by now whom to ask.
    if (alone && call.call.id > static_cast<CallId>(record.calls.size() / 3)) return;
  }
}

/// The longest time for which some client got no write through, whoever dies.
void find_silence(const Protocol& protocol, const Overrides& asked, Price& price) {
  RunOptions options = calm(protocol, asked, 100);
  std::string error;
  const Pace pace =
      pace_of(find_links(*options.overrides.links, *options.overrides.nodes, error).value());
  options.overrides.think = Time{5000};
  options.overrides.length = pace.patience * 16;
  options.overrides.client_timeout = pace.patience * 2 / 3;
  for (NodeId victim = 1; victim <= *options.overrides.nodes; ++victim) {
    const Time death = pace.patience * 8;
    options.overrides.faults = {{FaultKind::kKill, victim, death, {}}};
    const Record record = run(protocol, static_cast<std::uint64_t>(victim), options).record;
    std::map<int, Time> last;
    for (const CallRecord& call : record.calls) {
      if (!call.done() || call.returned > record.setting.calls_until) continue;
      const Time before = std::exchange(last[call.client], call.returned);
      if (call.returned > death && call.returned - before > price.silence) {
        price.silence = call.returned - before;
        price.victim = victim;
      }
    }
    // Answers that were under way at the death say nothing about what comes after it.
    price.blocks = std::none_of(last.begin(), last.end(), [&](const auto& client) {
      return client.second > death + pace.patience;
    });
    if (price.blocks) {
      price.victim = victim;
      return;
    }
  }
}

/// On links that are all equal, latency counts the one-way trips that a client waits for.
double round_trips(const Protocol& protocol, Overrides overrides, int write_percent) {
  overrides.links = "mesh";
  overrides.disk_sync.reset();
  std::vector<Time> medians =
      latency_by_site(run(protocol, 1, calm(protocol, overrides, write_percent)).record);
  std::erase(medians, Time{0});
  if (medians.empty()) return 0;
  const auto trips = *std::min_element(medians.begin(), medians.end()) / sim_tool::kMeshDelay;
  return static_cast<double>(trips) / 2;
}

std::string cell(const char* format, double value) {
  char text[32];
  std::snprintf(text, sizeof text, format, value);
  return text;
}

std::string times(const std::vector<Time>& list) {
  std::string text;
  for (const Time time : list) text += cell(" %5.0f", static_cast<double>(time.count()) / 1000);
  return text;
}

}  // namespace

Price price_of(const Protocol& protocol, const Overrides& overrides) {
  Price price;
  price.protocol = &protocol;
  RunOptions writes = calm(protocol, overrides, 100);
  writes.film = true;
  const Record written = run(protocol, 1, writes).record;
  price.messages_a_write = messages_a_call(written);
  price.write = latency_by_site(written);
  price.setting = written.setting;
  find_example(written, price);
  RunOptions reads = calm(protocol, overrides, 0);
  reads.film = true;
  const Record read = run(protocol, 1, reads).record;
  price.messages_a_read = messages_a_call(read);
  price.read = latency_by_site(read);
  price.write_round_trips = round_trips(protocol, overrides, 100);
  price.read_round_trips = round_trips(protocol, overrides, 0);
  find_silence(protocol, overrides, price);
  return price;
}

std::string table_of(const std::vector<Price>& prices) {
  if (prices.empty()) return "";
  std::string sites;
  for (const std::string& site : prices.front().setting.links.sites) {
    sites += (sites.empty() ? "" : ", ") + site;
  }
  std::string text = "one client a site; ms by site: " + sites + "\n\n";
  const std::size_t width = std::max<std::size_t>(prices.front().write.size(), 2) * 6;
  const auto padded = [](std::string words, std::size_t to) {
    words.resize(std::max(to, words.size()), ' ');
    return words;
  };
  text += padded("", 14) + "nodes  messages per     " + padded(" write ms", width + 2) +
          padded(" read ms", width + 2) + " longest silence     round trips\n";
  text += padded("", 14) + "       write    read    " + padded("", 2 * width + 4) +
          " when a node dies    write  read\n";
  for (const Price& price : prices) {
    text += padded(price.protocol->name, 14) + padded(std::to_string(price.setting.nodes), 5);
    text += cell("%7.1f", price.messages_a_write) + cell("%8.1f", price.messages_a_read) + "    ";
    text += padded(times(price.write), width + 2) + padded(times(price.read), width);
    text += price.blocks ? "     blocks"
                         : cell("  %6.0f ms", static_cast<double>(price.silence.count()) / 1000);
    text += " (node " + std::to_string(price.victim) + ")";
    text += cell("%8.1f", price.write_round_trips) + cell("%6.1f", price.read_round_trips) + '\n';
  }
  return text;
}

}  // namespace cairn::lab
