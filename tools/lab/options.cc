#include "tools/lab/options.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <map>

#include "tools/lib/settings/repeated_flag.h"

namespace cairn::lab {

const char* const kHelp = R"(usage: kvlab PROTOCOL [options]    one run, judged
       kvlab --list [PROTOCOL]     protocols; with a name: its promises and mistakes
       kvlab --models              which protocol reaches which consistency
       kvlab --compare A,B,... [--links L] [--nodes N] [--report FILE.svg]
                                   messages, round trips, latency by site, silence when a node
                                   dies; "all" compares every store
       kvlab --version

  --seed N             the run that N stands for (1)
  --seeds N..M         all of them, and how many are broken
  --until-broken       from --seed on, up to the first that breaks a promise
  --smallest           the smallest run that can be found for it, and the message that it lacks
  --mistake NAME       with this mistake in the protocol
  --check NAMES        judge by these promises, not by the protocol's own: linearizable, sequential,
                       causal, sessions, eventual, agreement, atomicity, durability, recovery
  --report FILE        the run as a page for a browser
  --timeline           the run in a few lines: faults, changes of role, who answered
  --trace              the run as text, a line an event; --trace all: with heartbeats and repairs

What the seed would draw can be told instead:
  --nodes N  --clients N  --keys N     keys 0: a new key for every write
  --writes PERCENT  --think TIME       between a client's calls
  --length TIME                        of all calls; times are 300ms, 1.5s; a bare number is ms
  --links lan|mesh|eu-us|world|FILE    a file has lines "Frankfurt Ireland 12ms"
  --loss PERCENT                       of the messages between nodes
  --clock-error TIME  --disk TIME      how far clocks are off; until a save is durable
  --faults 'cut 1 at 1.2s for 300ms, kill 2 at 2s' | none
                       cut mute deaf kill power-cut blackout pause slow-disk slow-links
                       clock-jump lie
                       split 1+2       these nodes hear only each other
                       cut-link 1-3    one link is down; mute-link 1-3: from 1 to 3 only
                       duplicate       every message between nodes arrives twice

Every run is also judged by SOUNDNESS: no node throws, crashes, hangs or floods the network.
Exit status: 0 no promise is found broken, 1 one is, 2 the command line is wrong.
)";

namespace {

std::optional<std::uint64_t> number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  const bool whole = error == std::errc{} && end == text.end();
  return whole && value <= 1'000'000'000'000 ? std::optional(value) : std::nullopt;
}

std::vector<std::string> parts(const std::string& text) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= text.size();) {
    const std::size_t end = std::min(text.find(',', at), text.size());
    parts.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  return parts;
}

/// Reads the value of one option; false: it makes no sense.
class Reader {
 public:
  Reader(Options& options, std::string& why) : options_(options), why_(why) {
    const auto count = [](std::optional<int>& to, int low, int high) {
      return [&to, low, high](const std::string& text) {
        const auto value = number(text);
        if (!value || *value > static_cast<std::uint64_t>(high)) return false;
        to = static_cast<int>(*value);
        return *to >= low;
      };
    };
    const auto time = [](std::optional<Time>& to) {
      return [&to](const std::string& text) { return (to = parse_time(text)).has_value(); };
    };
    Overrides& overrides = options_.overrides;
    readers_ = {
        {"--seed", [this](const std::string& text) { return seeds(text, false); }},
        {"--seeds", [this](const std::string& text) { return seeds(text, true); }},
        {"--mistake", [this](const std::string& text) { return mistake(text); }},
        {"--check", [this](const std::string& text) { return check(text); }},
        {"--compare", [this](const std::string& text) { return compare(text); }},
        {"--report", [this](const std::string& text) { return !(options_.report = text).empty(); }},
        {"--nodes", count(overrides.nodes, 1, 9)},
        {"--clients", count(overrides.clients, 1, 100)},
        {"--keys", count(overrides.keys, 0, 100)},
        {"--writes", count(overrides.write_percent, 0, 100)},
        {"--think", time(overrides.think)},
        {"--length", time(overrides.length)},
        {"--clock-error", time(overrides.clock_error)},
        {"--disk", time(overrides.disk_sync)},
        {"--links",
         [&overrides](const std::string& text) { return !(overrides.links = text)->empty(); }},
        {"--loss", [this](const std::string& text) { return loss(text); }},
        {"--faults", [this](const std::string& text) { return faults(text); }},
    };
  }

  [[nodiscard]] bool knows(const std::string& name) const { return readers_.contains(name); }
  [[nodiscard]] bool read(const std::string& name, const std::string& text) {
    const bool adds_up = name == "--check" || name == "--compare";
    if (first_values_.emplace(name, text).first->second != text && !adds_up)
      options_.warnings.push_back(tools::repeated_flag_warning(name));
    return readers_.at(name)(text);
  }

 private:
  bool seeds(const std::string& text, bool several) {
    const std::size_t dots = several ? text.find("..") : std::string::npos;
    const auto first = number(text.substr(0, dots));
    const auto last = dots == std::string::npos ? first : number(text.substr(dots + 2));
    if (!first || !last || *last < *first) return false;
    // --seeds 100 is 1..100.
    options_.first = several && dots == std::string::npos ? 1 : *first;
    options_.last = *last;
    return true;
  }
  bool mistake(const std::string& text) {
    if (options_.protocol == nullptr) {
      why_ = "name the protocol before its mistake";
      return false;
    }
    options_.mistake = find_mistake(*options_.protocol, text);
    if (options_.mistake != nullptr) return true;
    why_ = std::string("those of ") + options_.protocol->name + " are:";
    for (const Mistake& known : options_.protocol->mistakes) why_ += std::string(" ") + known.name;
    return false;
  }
  bool check(const std::string& text) {
    for (const std::string& name : parts(text)) {
      options_.check.push_back(find_oracle(name));
      if (options_.check.back() != nullptr) continue;
      why_ = "promises are:";
      for (const Oracle* known : oracles()) why_ += std::string(" ") + known->name;
      return false;
    }
    return true;
  }
  bool compare(const std::string& text) {
    options_.action = Options::Action::kCompare;
    for (const std::string& name : parts(text)) {
      const std::size_t before = options_.compare.size();
      for (const Protocol& protocol : protocols()) {
        if (!protocol.comparable()) continue;
        if (name == protocol.name || name == "all") options_.compare.push_back(&protocol);
      }
      if (options_.compare.size() > before) continue;
      why_ = "'" + name + "' is not a store; kvlab --models lists those that are";
      return false;
    }
    return true;
  }
  bool loss(const std::string& text) {
    const auto percent = number(text);
    if (percent) options_.overrides.loss = static_cast<double>(*percent) / 100;
    return percent && *percent <= 90;
  }
  bool faults(const std::string& text) {
    options_.overrides.faults = parse_faults(text, why_);
    return options_.overrides.faults.has_value();
  }

  Options& options_;
  std::string& why_;
  std::map<std::string, std::function<bool(const std::string&)>> readers_;
  std::map<std::string, std::string> first_values_;
};

/// What options say together.
std::string contradiction(const Options& options) {
  const Overrides overrides =
      options.protocol ? with_story(*options.protocol, options.overrides) : options.overrides;
  std::string error;
  if (overrides.links && !find_links(*overrides.links, overrides.nodes.value_or(1), error))
    return error;
  if (options.action != Options::Action::kRun) return "";
  if (options.protocol == nullptr) return "which protocol? See kvlab --list";
  const int nodes = overrides.nodes.value_or(options.protocol->sizes.front());
  for (const Fault& fault : overrides.faults.value_or(std::vector<Fault>{})) {
    const std::vector<NodeId> named = fault.nodes();
    if (std::all_of(named.begin(), named.end(), [nodes](NodeId n) { return n <= nodes; })) continue;
    if (overrides.nodes) {
      return "'" + describe(fault) + "': there are nodes 1 to " + std::to_string(nodes);
    }
    return "'" + describe(fault) + "': say --nodes too, or the seed may draw fewer";
  }
  return "";
}

const Protocol* protocol_named(const std::string& name, const std::vector<Protocol>& own) {
  for (const Protocol& protocol : own) {
    if (name == protocol.name) return &protocol;
  }
  return find_protocol(name);
}

bool set_flag(Options& options, const std::string& argument) {
  if (argument == "--help" || argument == "-h") {
    options.action = Options::Action::kHelp;
  } else if (argument == "--version") {
    options.action = Options::Action::kVersion;
  } else if (argument == "--list") {
    options.action = Options::Action::kList;
  } else if (argument == "--models") {
    options.action = Options::Action::kModels;
  } else if (argument == "--until-broken") {
    options.until_broken = true;
  } else if (argument == "--smallest") {
    options.smallest = true;
  } else if (argument == "--timeline") {
    options.timeline = true;
  } else if (argument == "--trace") {
    options.trace = true;
  } else if (argument == "all" && options.trace) {
    options.background = true;
  } else {
    return false;
  }
  return true;
}

}  // namespace

std::optional<Options> parse_options(const std::vector<std::string>& arguments, std::string& error,
                                     const std::vector<Protocol>& own) {
  Options options;
  if (arguments.empty()) options.action = Options::Action::kHelp;
  std::string why;
  Reader reader(options, why);
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (set_flag(options, argument)) continue;
    const std::size_t equals = argument.find('=');
    const std::string name = argument.substr(0, equals);
    const Protocol* protocol = protocol_named(argument, own);
    if (reader.knows(name)) {
      if (equals == std::string::npos &&
          (i + 1 == arguments.size() || arguments[i + 1].starts_with("--"))) {
        error = name + " needs a value; see kvlab --help";
        return std::nullopt;
      }
      const std::string value =
          equals == std::string::npos ? arguments[++i] : argument.substr(equals + 1);
      if (!reader.read(name, value)) {
        error =
            name + " cannot be '" + value + "'" + (why.empty() ? "; see kvlab --help" : ": " + why);
        return std::nullopt;
      }
    } else if (options.protocol == nullptr && protocol != nullptr) {
      options.protocol = protocol;
    } else {
      error = "'" + argument + "' is no protocol or option; see kvlab --list and kvlab --help";
      return std::nullopt;
    }
  }
  error = contradiction(options);
  return error.empty() ? std::optional(options) : std::nullopt;
}

}  // namespace cairn::lab
