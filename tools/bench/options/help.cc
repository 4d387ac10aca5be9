// tools/dev/reference.py and cmake/manual_page.sh read the layout of this text: a paragraph has a
// title, and then flags, examples, a table of two columns or prose.
#include "tools/bench/options/help.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "tools/bench/options/options.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools::bench {
namespace {

constexpr const char* kUsageText = R"(usage: kvbench [flags]
       kvbench compare [--threshold PERCENT] A.json B.json
       kvbench completion bash|zsh

Measures the throughput and latency of a Cairn cluster, an embedded store, or etcd.
)";

constexpr const char* kExamples = R"(
Examples:
  kvbench --cluster 3 --capacity --slo 'p99<20ms'
  kvbench --cluster 3 --workload ycsb-a --duration 30s --report report.html
  kvbench --endpoints http://127.0.0.1:8001 --reads 90% --rate 5k --prefix bench/ --cleanup
  kvbench --endpoints embedded:bench-data --workload get --keys 1M
  kvbench --cluster 1 --fill 10G --value-size 1k --report fill.html
  kvbench --ramp 1k:20k:1k/10s --slo 'p99<5ms,errors=0'
  kvbench --cluster 3 --workload mixed --keys 1000 --duration 40s \
      --chaos kill-leader@10s,cut@20s:5s --slo 'gap<2s,linearizable,verified'
  kvbench --runs 5 --output json > a.json   # and b.json after the change
  kvbench compare a.json b.json
)";

constexpr const char* kVerdicts = R"(
Numbers:
In a count or a rate, k, M and G are powers of 1000. In a SIZE they are powers of 1024, as are
KiB, MiB and GiB, while kB, MB and GB are powers of 1000.

Clauses:
  p99<5ms          also p50, p90, p99.9, max and mean, with < or <=; failed operations count too
  errors=0         also errors<N; operations that were never sent count as errors
  error-rate<0.1%  the same as a share of all operations that were due
  rate>20000       operations a second that succeeded
  gap<500ms        the longest time without an acknowledged write
  linearizable     runs --check linearizable, which must find nothing
  verified         runs --verify, which must find nothing

Checks:
The check for linearizability is exact for the puts and gets of each key (Gibbons and Korach
1997), and leaves out scans. Beyond 2 million operations a thread it goes on with half of the
keys, and says so.
The check for serializability turns a quarter of the transfers into appends to lists and reads of
them. At the end the balances must add up, and the dependencies among the first 2 million list
transactions and real time must have no cycle (G0, G1, G-single, G2).
With --verify, each key must hold a write after which no other was begun and acknowledged. Of a
queue, no job may be lost, come back after it was finished, or have two valid claims at once.

Faults:
  kill-leader    kills the leader, and starts it again after LENGTH or 2s
  kill-follower  does the same to a follower
  stall          freezes the leader for LENGTH or 2s
  cut            cuts it off for LENGTH or 3s; the nodes talk through a relay for the whole run

Comparing:
kvbench compare tests the rates and p99s of the runs if both files have 4 or more, and otherwise
those of the seconds without the first and the last (Mann-Whitney U, two-sided, p < 0.05). The
medians must also differ by the threshold, 2 % by default. The seconds of a run depend on each
other, so --runs 5 is the better evidence. With 3 runs each, B is also worse if its lowest p99 is
twice the highest of A. The shares of errors must differ with p < 0.01, and by a quarter or a
percentage point.
Of two searches it compares only the capacities, or the knees if B's is higher. One is lower if it
has failed at a rate that the other has held, and differs by the threshold, here 10 % by default.
It exits with 1 if B is slower, has a higher p99 or has more errors, and with 2 for a mistake.

Exit status:
  0      the run has passed
  1      a clause was not met, or without --slo an operation failed or was never sent
  1      a check, a fill, the first step of a ramp, --capacity or --cleanup has failed
  1      the keys cannot be read or loaded, or the memory does not suffice
  2      the command has a mistake, or would overwrite a key that kvbench has not written
  3      no server can be reached
  128+N  signal N has cut the run short; a second signal ends kvbench at once
)";

std::string workloads_text() {
  std::string out = "\nWorkloads:\n";
  for (const Mix& mix : mixes()) {
    out += "  " + std::string(mix.name) + std::string(9 - mix.name.size(), ' ') +
           std::string(mix.about) +
           (mix.distribution == Distribution::kZipfian  ? "; zipfian"
            : mix.distribution == Distribution::kLatest ? "; latest"
                                                        : "") +
           "\n";
  }
  return out;
}

}  // namespace

std::string help_text() {
  std::string out = kUsageText;
  const std::vector<FlagGroup> groups = bench_flag_groups();
  for (const FlagGroup& group : groups) {
    out += "\n" + group.title + ":\n" + Settings(group.flags).help();
    if (&group == &groups.front()) out += kExamples + workloads_text();
  }
  return out + kVerdicts;
}

std::string with_advice_on_words(std::string error, const Settings& settings,
                                 const std::vector<std::string>& arguments) {
  using Translation = std::pair<std::string_view, const char*>;
  constexpr Translation kForeignFlags[] = {
      {"-c", "--clients"}, {"-d", "--duration"},      {"-z", "--duration"},
      {"-t", "--threads"}, {"-n", "--ops"},           {"-R", "--rate"},
      {"-q", "--rate"},    {"-threads", "--clients"}, {"-target", "--rate"}};
  std::string advice;
  for (std::size_t at = 0; at < arguments.size();) {
    const std::string& word = arguments[at];
    const std::size_t own = settings.words_of_flag(word);
    at += std::max<std::size_t>(own, 1);
    if (own != 0) continue;
    const std::string flag = word.substr(0, word.find_first_of("0123456789="));  // as in -c64
    const auto* const known = std::ranges::find(kForeignFlags, flag, &Translation::first);
    if (known != std::end(kForeignFlags))
      advice.append(", ").append(known->second).append(" for ").append(flag);
    else if (word.starts_with("--"))
      return error;
    else if (word.find("://") != std::string::npos || word.starts_with("embedded:") ||
             (word.find(':') != std::string::npos && parse_endpoint(word)))
      advice += ", --endpoints before the address";
  }
  return advice.empty() ? error : "these arguments are not kvbench's: write" + advice.substr(1);
}

}  // namespace cairn::tools::bench
