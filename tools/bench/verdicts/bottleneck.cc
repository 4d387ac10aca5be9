#include "tools/bench/verdicts/bottleneck.h"

#include <algorithm>
#include <cmath>

#include "tools/bench/text/text.h"
#include "tools/bench/verdicts/slo.h"

namespace cairn::tools::bench {
namespace {

constexpr double kBusy = 0.8;
constexpr double kMachineBusy = 0.9;
constexpr double kLinkBusy = 0.6;  // Headers and heartbeats take the rest.
constexpr double kManyErrors = 0.05;
constexpr const char* kThreads[] = {"loop", "log", "apply", "read", "background"};

std::string percent(double share) {
  return fixed(100 * share, 0) + " %";
}

double seconds_of(const Span& span) {
  return std::chrono::duration<double>(span.last.at - span.first.at).count();
}

double grown(const Span& span, const char* name) {
  return sum_of(span.last.page, name) - sum_of(span.first.page, name);
}

double grown(const Span& span, const char* name, const char* thread) {
  const double last = of(span.last.page, name, "thread", thread);
  const double first = of(span.first.page, name, "thread", thread);
  return last < 0 || first < 0 ? -1 : last - first;
}

std::vector<std::string> threads_of(const Span& span) {
  std::vector<std::string> names(std::begin(kThreads), std::end(kThreads));
  for (int number = 1;; ++number) {
    std::string name = "io" + std::to_string(number);
    if (grown(span, "cairn_thread_cpu_seconds_total", name.c_str()) < 0) return names;
    names.push_back(std::move(name));
  }
}

// A thread is as busy as it works and waits in its tasks; of the loop only its work is known, and
// it waits for nothing else.
void add_stages(const Span& span, Bottleneck& found) {
  const double time = seconds_of(span);
  for (const std::string& name : threads_of(span)) {
    const char* const thread = name.c_str();
    const double cpu = grown(span, "cairn_thread_cpu_seconds_total", thread);
    const double busy = grown(span, "cairn_thread_busy_seconds_total", thread);
    if (cpu < 0 && busy < 0) continue;
    StageUse use{span.node, thread, std::max(cpu, busy) / time, percent(cpu / time) + " CPU"};
    const double syncs = grown(span, "cairn_wal_syncs_total");
    if (use.stage == "log" && syncs > 0 && busy > 0) {
      use.detail += ", " + fixed(syncs / time, 0) + " syncs a second of " +
                    format_latency(busy / syncs * 1e9) + " each";
      found.sync = std::max(found.sync, busy / syncs * 1e9);
    }
    found.stages.push_back(std::move(use));
  }
}

/// What a histogram of the servers has gained, over all of them.
struct Timed {
  double count = 0, seconds = 0;

  void add(const std::vector<Span>& spans, const std::string& name, std::string_view labels) {
    for (const Span& span : spans) {
      const auto gained = [&](const char* part) {
        return sum_of(span.last.page, name + part, labels) -
               sum_of(span.first.page, name + part, labels);
      };
      count += gained("_count");
      seconds += gained("_sum");
    }
  }
  [[nodiscard]] double mean() const { return count > 0 ? seconds / count * 1e9 : 0; }
};

/// Leaves out the watcher's own requests.
Timed data_requests(const std::vector<Span>& spans) {
  Timed requests;
  for (const char* labels : {"endpoint=\"/v1/kv", "endpoint=\"/v1/txn"})
    requests.add(spans, "http_request_duration_seconds", labels);
  return requests;
}

double servers_cpu(const std::vector<Span>& spans) {
  double cpu = 0;
  for (const Span& span : spans) {
    cpu += grown(span, "process_cpu_seconds_total") / seconds_of(span);
  }
  return cpu;
}

const char* about(const std::string& stage) {
  if (stage == "loop") return "the network and Raft loop";
  if (stage == "log") return "the write-ahead log (write and fdatasync)";
  if (stage == "apply") return "applying to LevelDB";
  if (stage == "read") return "the read thread";
  if (stage.starts_with("io")) return "an I/O thread";
  return "LevelDB's background work";
}

/// A server's figure is named as a part of the client's only if it is of the same requests, and
/// fits into it.
std::string waiting_words(const Bottleneck& found, const Tally& tally, double requests) {
  double whole = tally.service.mean();
  std::string text = "no thread is busy: latency-bound; " + format_latency(whole) + " on the mean";
  const auto operations = static_cast<double>(tally.service.count());
  const auto add = [&](double part, const char* what) {
    if (part <= 0 || part > whole) return;
    text += ", of it " + format_latency(part) + what;
    whole = part;
  };
  if (std::abs(requests - operations) <= operations / 20) add(found.request, " in the server");
  if (tally.of(Kind::kPut).count() == tally.service.count()) {
    add(found.round, " in a consensus round");
    add(found.sync, " in a sync of the log");
  }
  return text;
}

std::string stage_words(const StageUse& use) {
  return std::string(about(use.stage)) + " of " + use.node + ": busy " + percent(use.share) +
         " of the time (" + use.detail + ")";
}

std::string machine_words(const ClientUse& client) {
  return "the processors of this machine: busy " + percent(client.machine_share) +
         " of the time, with whatever else runs here";
}

/// Returns the thread, the link or the machine that is saturated, if one is.
std::string saturated(const std::vector<Span>& spans, const Bottleneck& found,
                      const ClientUse& client) {
  if (!client.in_process && client.share >= kClientLimit)
    return "the load generator: " + percent(client.share) +
           " of a CPU core in its thread; give it --threads or a machine";
  if (client.share >= kClientLimit)
    return "the thread that calls the store: " + percent(client.share) + " of a CPU core";
  if (client.link_share >= kLinkBusy)
    return "the link between the nodes: keys and values alone take " + percent(client.link_share) +
           " of --link-rate";
  if (!found.stages.empty() && found.stages.front().share >= kBusy)
    return stage_words(found.stages.front());
  const double used = servers_cpu(spans) + client.cpu;
  if (client.same_machine && used >= kMachineBusy * client.cores)
    return "the processors of this machine: servers and load generator use " + fixed(used, 1) +
           " of " + std::to_string(client.cores);
  return "";
}

std::string diagnosis(const std::vector<Span>& spans, const Bottleneck& found, const Tally& tally,
                      double offered, const ClientUse& client) {
  // Refusals are quick, so the threads' figures of such a run say nothing about its limit.
  if (static_cast<double>(tally.errors) > kManyErrors * static_cast<double>(tally.operations))
    return "not known, because " + tally.errors_text();
  if (std::string limit = saturated(spans, found, client); !limit.empty()) return limit;
  if (!spans.empty() && offered > 0 && tally.keeps_up_with(offered))
    return tally.errors > 0 ? "not known, because " + tally.errors_text()
                            : "none: the offered rate is below what the servers can do";
  if (client.machine_share >= kBusy) return machine_words(client);
  if (spans.empty())
    return "not known: too short a run, or no server that tells its stage times (--watch)";
  return waiting_words(found, tally, data_requests(spans).count) +
         (client.same_machine ? "" : "; other load on the servers' machines is not seen");
}

/// Names where the answers spend most of their time, when nothing is saturated.
std::string longest_wait(const Bottleneck& found, const Tally& tally, const ClientUse& client) {
  const double answer = tally.service.mean();
  const std::string of_answer = " of the " + format_latency(answer) + " that an answer takes";
  if (tally.latency.mean() > 2 * answer &&
      2 * tally.in_flight() < static_cast<double>(tally.applied.slots))
    return "operations were sent " + format_latency(tally.latency.mean() - answer) +
           " late on the mean: kvbench was held up, or its --clients all waited through a pause";
  if (const auto slowest = tally.service.quantile(0.99); slowest > 10 * tally.service.quantile(0.5))
    return "pauses of the servers, a disk or the link: most answers are quick, but 1 % take " +
           format_latency(static_cast<double>(slowest)) + " or more";
  if (found.request > 0 && 2 * found.request < answer)
    return "the link or a proxy between kvbench and the servers, which need only " +
           format_latency(found.request) + of_answer;
  if (3 * found.sync > answer)
    return "the disk: a sync of the log takes " + format_latency(found.sync) + of_answer;
  if (2 * found.round > answer && !client.in_process)
    return "replication, by the link or a follower: a consensus round takes " +
           format_latency(found.round) + of_answer;
  return "the servers or the link to them: an answer takes " + format_latency(answer) +
         (client.unloaded > 0 ? ", and " + format_latency(client.unloaded) + " under a light load"
                              : "");
}

std::string limit_of_step(const std::vector<Span>& spans, const Bottleneck& found,
                          const Tally& tally, const ClientUse& client) {
  if (tally.errors > tally.operations / 1000) return "errors: " + tally.errors_text();
  std::string limit = saturated(spans, found, client);
  // A saturated server keeps all clients busy too, but then its answers have become slower.
  const auto answer = static_cast<double>(tally.service.quantile(0.5));
  const bool is_unloaded = client.unloaded > 0 ? answer < 1.5 * client.unloaded : limit.empty();
  if (is_unloaded && client.share < kClientLimit &&
      tally.in_flight() >= kBusy * static_cast<double>(tally.applied.slots))
    return "kvbench's clients: all " + std::to_string(tally.applied.clients) +
           " were waiting for answers, which take " + format_latency(answer) + "; raise --clients";
  if (!limit.empty()) return limit;
  if (4 * client.link_round_trip > static_cast<double>(tally.latency.quantile(0.99)))
    return "the link between the nodes, with its round trip of " +
           format_latency(client.link_round_trip);
  limit =
      client.machine_share >= kBusy ? machine_words(client) : longest_wait(found, tally, client);
  return limit + (found.stages.empty() ? "; no server tells its stage times (--watch)"
                                       : "; busiest is " + stage_words(found.stages.front()));
}

}  // namespace

Bottleneck find_bottleneck(const std::vector<Span>& spans, const Tally& tally, double offered,
                           const ClientUse& client) {
  Bottleneck found;
  for (const Span& span : spans) add_stages(span, found);
  std::stable_sort(found.stages.begin(), found.stages.end(),
                   [](const StageUse& a, const StageUse& b) { return a.share > b.share; });
  // Over the native port the run makes no HTTP requests, and those of others do not count.
  if (const Timed requests = data_requests(spans);
      requests.count > static_cast<double>(tally.operations) / 8)
    found.request = requests.mean();
  Timed rounds;
  rounds.add(spans, "consensus_round_duration_seconds", "");
  found.round = rounds.mean();
  found.verdict = diagnosis(spans, found, tally, offered, client);
  if (offered > 0) found.limit = limit_of_step(spans, found, tally, client);
  if (offered > 0 && !tally.keeps_up_with(offered))
    found.verdict += "; the offered rate was missed";
  return found;
}

}  // namespace cairn::tools::bench
