#include "tools/sim/options.h"

#include <array>
#include <cstdlib>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/lib/settings/settings.h"
#include "tools/lib/text/units.h"

namespace cairn::sim_tool {

const char* const kSimHelp =
    R"(usage: kvsim --seed N [--profile P] [--nodes K] [--minutes M] [--trace FILE]
             [--report FILE.html] [--shrink]
       kvsim --seeds A..B [--jobs J] [--profile P] [--nodes K] [--minutes M] [--shrink]
       kvsim --replay FILE
       kvsim --links lan|mesh|eu-us|world|FILE [--nodes K] [--seed N]
       kvsim --mutants [--bug NAME] [--jobs J] [--stretch PERCENT]
       kvsim --list-faults | --list-profiles | --list-bugs | --version

Runs whole clusters of the production node in virtual time, breaks them, and judges what they did.
A seed is a run: the same seed gives the same run, to the last byte, on every machine.

  --seed N        one run; its last line is 'seed=N trace-hash=H ok', or '... failed: ORACLE ...'
                  and exit status 1
  --seeds A..B    many runs, one process each; the last line is 'N seeds, F failed, R seeds/s'
  --jobs J        so many processes at a time (1)
  --profile P     which runs the seed draws from (swarm); with 'all' the seed draws the profile
                  too, and half of the runs are of the profiles of features
  --nodes K       1 to 7 nodes, whatever the seed says
  --minutes M     so long are faults made, in virtual minutes; 0.5 is half a minute
  --faults A,B    only these kinds of what the seed draws ('none': none)
  --clients N     so many clients
  --report FILE   the run as a picture: a page that a browser shows by itself
  --trace FILE    every event of a run as a line of text
  --shrink        a failing seed is made smaller, and said as one line for --replay
  --replay FILE   a run for each line of the file, as --shrink says them; # begins a comment
  --links L       measures a cluster (5 nodes) spread over sites: messages, round trips, latency by
                  site, silence when a node dies. A file has lines like 'Frankfurt Ireland 12ms'

Bugs are planted in a build of its own, which tests/sim/plant.py makes and this one calls:
  --mutants       every bug, until a seed catches it, and the same seeds without; a table, and
                  'N of M planted bugs caught'; exit status 0 if all were, each in its number
  --bug NAME      with --mutants that one alone; with --seed or --seeds a run that has it
  --stretch P     so many per cent of each bug's number of seeds (100)
)";

namespace {

/// They are words of a request line too, whose parser checks their values.
constexpr std::array kRequestFlags{"seed", "profile", "nodes", "faults", "clients"};

tools::Settings sim_settings() {
  using Kind = tools::Setting::Kind;
  std::vector<tools::Setting> table{
      {.name = "jobs", .kind = Kind::kNumber, .fallback = "1", .min = 1, .max = 1024},
      {.name = "stretch", .kind = Kind::kNumber, .fallback = "100", .min = 1, .max = 100'000}};
  for (const char* name : kRequestFlags) table.push_back({.name = name});
  for (const char* name : {"seeds", "minutes", "trace", "report", "replay", "links", "bug"})
    table.push_back({.name = name});
  for (const char* name :
       {"shrink", "list-faults", "list-profiles", "list-bugs", "mutants", "version", "help"})
    table.push_back({.name = name, .kind = Kind::kSwitch});
  return tools::Settings(std::move(table));
}

/// Of several flags that say what to do, the last one counts.
SimOptions::What action_of(const std::vector<std::string>& arguments) {
  using What = SimOptions::What;
  const std::map<std::string, What> actions{{"--seed", What::kRun},
                                            {"--seeds", What::kSeeds},
                                            {"--replay", What::kReplay},
                                            {"--mutants", What::kMutants},
                                            {"--version", What::kVersion},
                                            {"--list-bugs", What::kListBugs},
                                            {"--list-faults", What::kListFaults},
                                            {"--list-profiles", What::kListProfiles}};
  What what = What::kHelp;
  for (const std::string& word : arguments)
    if (const auto found = actions.find(word.substr(0, word.find('='))); found != actions.end())
      what = found->second;
  return what;
}

bool parse_range(std::string_view text, SimOptions* options) {
  const std::size_t dots = text.find("..");
  if (dots == std::string_view::npos) return false;
  const auto first = tools::parse_number(text.substr(0, dots));
  const auto last = tools::parse_number(text.substr(dots + 2));
  options->first = first.value_or(0);
  options->last = last.value_or(0);
  return first && last && *first <= *last;
}

std::string parse_request(const tools::Settings& flags, kv::sim::RunRequest* request) {
  for (const char* name : kRequestFlags) {
    if (!flags.given(name)) continue;
    std::string wrong = kv::sim::parse_line(std::string(name) + "=" + flags.text(name), request);
    if (!wrong.empty()) return wrong;
  }
  if (!flags.given("minutes")) return {};
  char* end = nullptr;
  const double minutes = std::strtod(flags.text("minutes").c_str(), &end);
  if (*end != '\0' || !(minutes > 0) || minutes > 1440) return "--minutes: from 0 to 1440";
  const auto ms = static_cast<std::uint64_t>(minutes * 60'000 + 0.5);
  return kv::sim::parse_line("ms=" + std::to_string(ms), request);
}

}  // namespace

bool wants_bugs(const SimOptions& options) {
  using What = SimOptions::What;
  return options.what == What::kMutants || options.what == What::kListBugs || !options.bug.empty();
}

std::string parse_options(int argc, const char* const* argv, SimOptions* options) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  tools::Settings flags = sim_settings();
  // A run must follow from its command line alone.
  const auto no_variables = [](const std::string&) { return std::optional<std::string>(); };
  if (auto wrong = flags.load(arguments, no_variables)) return *wrong;
  if (flags.on("help")) return {};
  if (auto wrong = flags.unexpected()) return *wrong;
  options->warnings = flags.warnings();
  options->what = action_of(arguments);
  options->jobs = static_cast<unsigned>(flags.number("jobs"));
  options->stretch = static_cast<unsigned>(flags.number("stretch"));
  options->shrink = flags.on("shrink");
  options->trace = flags.text("trace");
  options->report = flags.text("report");
  options->replay = flags.text("replay");
  options->bug = flags.text("bug");
  options->links = flags.text("links");
  if (flags.given("seeds") && !parse_range(flags.text("seeds"), options))
    return "--seeds wants A..B";
  if (!options->links.empty()) {
    options->what = SimOptions::What::kLinks;
    // A measurement draws no plan, so the options that shape one would silently do nothing.
    for (const tools::Setting& flag : flags.table())
      if (flags.given(flag.name) && flag.name != "links" && flag.name != "nodes" &&
          flag.name != "seed")
        return "--links goes with --nodes and --seed only, not with --" + flag.name;
  }
  return parse_request(flags, &options->request);
}

}  // namespace cairn::sim_tool
