// kvlab: runs a protocol on a simulated network, judges it, and shows why it broke.

#include "tools/lab/kvlab.h"

#include <cmath>
#include <cstdio>
#include <fstream>
#include <string>
#include <vector>

#include "kv/command/util/count_text.h"
#include "kv/command/util/hex.h"
#include "tools/lab/compare.h"
#include "tools/lab/crash_guard.h"
#include "tools/lab/options.h"
#include "tools/lab/report.h"
#include "tools/lab/run.h"
#include "tools/lab/smallest.h"
#include "tools/lab/trace.h"

namespace cairn::lab {

namespace {

constexpr std::uint64_t kSeedsToTry = 10'000;

void print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);  // A later run may crash.
}

std::string padded(std::string text, std::size_t width) {
  text.resize(std::max(width, text.size() + 1), ' ');
  return text;
}

// --- what there is -------------------------------------------------------------------------------

int list(const Protocol* one) {
  if (one == nullptr) {
    for (const Protocol& protocol : protocols()) {
      print(padded(protocol.name, 14) + protocol.title + ", " +
            kv::count_text(protocol.mistakes.size(), "mistake") + "\n");
    }
    print("\nkvlab --list NAME tells more of one\n");
    return 0;
  }
  print(std::string(one->title) + "\n  " + one->what + "\n  " + one->source + "\n\npromises\n");
  for (const Oracle* promise : one->promises) {
    print("  " + padded(promise->name, 30) + promise->what + '\n');
  }
  print("\nmistakes, and the promise that each breaks within so many seeds\n");
  for (const Mistake& mistake : one->mistakes) {
    print("  " + padded(mistake.name, 30) + mistake.what + " (" + mistake.caught_by->name + ", " +
          std::to_string(mistake.within) + ")\n");
  }
  return 0;
}

std::string verdict_on(const std::vector<Record>& records, const Oracle& model) {
  int broken = 0, undecided = 0;
  for (const Record& record : records) {
    if (const auto finding = model.judge(record)) ++(finding->undecided ? undecided : broken);
  }
  if (broken > 0) return std::to_string(broken);
  return undecided > 0 ? "undecided" : "holds";
}

/// How many of some seeds break each consistency model.
int models() {
  constexpr std::uint64_t kSeeds = 50;
  RunOptions how;
  how.overrides.think = Time{30'000};  // Busier clients make histories too long to search.
  const auto print_row = [](const std::string& row) {
    print(row.substr(0, row.find_last_not_of(' ') + 1) + '\n');
  };
  std::string row = padded("broken of " + kv::count_text(kSeeds, "seed"), 26);
  for (const Oracle* model : consistency_models()) row += padded(model->name, 14);
  print_row(row);
  for (const Protocol& protocol : protocols()) {
    if (!protocol.comparable()) continue;
    std::vector<Record> records;
    for (std::uint64_t seed = 1; seed <= kSeeds; ++seed)
      records.push_back(run(protocol, seed, how).record);
    row = padded(protocol.name, 26);
    for (const Oracle* model : consistency_models()) row += padded(verdict_on(records, *model), 14);
    print_row(row);
  }
  return 0;
}

// --- runs ----------------------------------------------------------------------------------------

/// The command line of the same run, without what only looks at it. Seed 0: it is searched for.
std::string command_of(std::string command, const std::vector<std::string>& arguments,
                       std::uint64_t seed) {
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--seed" || argument == "--seeds" || argument == "--report") {
      ++i;
    } else if (argument != "--until-broken" && argument.rfind("--seed", 0) != 0 &&
               argument.rfind("--report", 0) != 0) {
      const bool plain = argument.find_first_of(" ,'") == std::string::npos;
      command += plain ? ' ' + argument : " '" + argument + "'";
    }
  }
  return seed == 0 ? command : command + " --seed " + std::to_string(seed);
}

void tell(const Options& options, const Judged& judged) {
  const Record& record = judged.record;
  int done = 0;
  for (const CallRecord& call : record.calls) done += call.done() ? 1 : 0;
  std::string faults;
  for (const Fault& fault : record.setting.faults) {
    faults += (faults.empty() ? "" : ", ") + describe(fault);
  }
  print(std::string(options.protocol->title) + ", seed " + std::to_string(record.seed) + "\n  " +
        kv::count_text(record.setting.nodes, "node") + ", ");
  if (const int clients = record.setting.clients; clients > 0) {
    print(kv::count_text(clients, "client") + ", " + std::to_string(done) + " of " +
          std::to_string(record.calls.size()) + " calls answered, ");
  }
  print(std::to_string(record.sent) +
        " messages between nodes\n  faults: " + (faults.empty() ? "none" : faults));
  if (record.setting.loss > 0)
    print("; message loss " + std::to_string(std::lround(record.setting.loss * 100)) + '%');
  print("\n");
  if (options.mistake != nullptr) {
    print(std::string("  the mistake: ") + options.mistake->what + '\n');
  }
}

bool write_file(const std::string& path, const std::string& text) {
  std::ofstream file(path, std::ios::binary);
  file << text;
  file.close();
  if (!file) std::fprintf(stderr, "error: cannot write %s\n", path.c_str());
  return static_cast<bool>(file);
}

int compare(const Options& options) {
  std::vector<Price> prices;
  for (const Protocol* protocol : options.compare) {
    prices.push_back(price_of(*protocol, options.overrides));
  }
  print(table_of(prices));
  if (options.report.empty()) return 0;
  if (!write_file(options.report, picture_of(prices))) return 2;
  print("\none write through each: " + options.report + '\n');
  return 0;
}

int run_seeds(const Options& options, const RunOptions& how) {
  std::uint64_t broken = 0, undecided = 0;
  for (std::uint64_t seed = options.first; seed <= options.last; ++seed) {
    const Judged judged = run(*options.protocol, seed, how);
    if (!judged.broken && judged.undecided) ++undecided;
    if (!judged.broken) continue;
    if (++broken <= 10) {
      print("seed " + std::to_string(seed) + ": " + judged.broken->promise->name + ": " +
            judged.broken->finding.text + '\n');
    }
  }
  print(kv::count_text(options.last - options.first + 1, "seed") + ", " + std::to_string(broken) +
        " broken" + (undecided == 0 ? "" : ", " + std::to_string(undecided) + " undecided") + '\n');
  return broken == 0 ? 0 : 1;
}

/// Says what came out of a run, in words and as a page.
int show(const Options& options, const Judged& judged, const std::string& command) {
  if (options.trace) print(trace_of(judged.record, options.background));
  if (options.timeline) print(timeline_of(judged.record));
  tell(options, judged);
  if (judged.broken) {
    print(std::string(judged.broken->promise->name) + " is broken: " + judged.broken->finding.text +
          '\n');
  }
  if (judged.undecided) {
    print(std::string(judged.undecided->promise->name) +
          " is undecided: " + judged.undecided->finding.text + '\n');
  }
  for (const MessageRecord& message : judged.missing) {
    print("  missing: " + std::string(message.kind) + " (" + message.text + ") from node " +
          std::to_string(message.from) + " to " + std::to_string(message.to) + " at " +
          describe(message.sent) + '\n');
  }
  if (!options.report.empty()) {
    const char* mistake = options.mistake ? options.mistake->what : "";
    const std::string page = page_of(*options.protocol, judged, mistake, command);
    if (!write_file(options.report, page)) return 2;
    print("  the page: " + options.report + '\n');
  }
  print("seed=" + std::to_string(judged.record.seed) +
        " hash=" + kv::padded_hex(judged.record.hash) +
        (judged.broken      ? " broken\n"
         : judged.undecided ? " undecided\n"
                            : " ok\n"));
  return judged.broken ? 1 : 0;
}

int play(const Options& options, const std::string& program,
         const std::vector<std::string>& arguments) {
  RunOptions how;
  how.overrides = options.overrides;
  how.oracles = options.check;
  if (options.mistake != nullptr) {
    how.slip.name = options.mistake->name;
    if (options.check.empty()) how.oracles = {options.mistake->caught_by};
  }
  if (options.smallest) {
    const auto smallest = find_smallest(*options.protocol, how);
    if (smallest) return show(options, smallest->judged, command_of(program, arguments, 0));
    print("no run is broken\n");
    return 0;
  }
  std::uint64_t seed = options.first;
  if (options.until_broken) {
    const std::uint64_t last = options.last > seed ? options.last : seed + kSeedsToTry - 1;
    const auto found = first_broken(*options.protocol, seed, last, how);
    if (!found) {
      print("seeds " + std::to_string(seed) + " to " + std::to_string(last) + ": none is broken\n");
      return 0;
    }
    seed = *found;
  } else if (options.last > options.first) {
    return run_seeds(options, how);
  }
  how.film = options.trace || !options.report.empty();
  return show(options, run(*options.protocol, seed, how), command_of(program, arguments, seed));
}

}  // namespace

int run_kvlab(const std::string& program, const std::vector<std::string>& arguments,
              const std::vector<Protocol>& own) {
  std::string error;
  const auto options = parse_options(arguments, error, own);
  if (!options) {
    std::fprintf(stderr, "error: %s\n", error.c_str());
    return 2;
  }
  for (const std::string& text : options->warnings)
    std::fprintf(stderr, "warning: %s\n", text.c_str());
  guard_against_crashes("");
  switch (options->action) {
    case Options::Action::kVersion:
      std::puts("kvlab " CAIRN_VERSION);
      return 0;
    case Options::Action::kHelp:
      std::fputs(kHelp, stdout);
      return 0;
    case Options::Action::kList:
      return list(options->protocol);
    case Options::Action::kModels:
      return models();
    case Options::Action::kCompare:
      return compare(*options);
    case Options::Action::kRun:
      return play(*options, program, arguments);
  }
  return 2;
}

}  // namespace cairn::lab
