// kvctl export and kvctl import: their flags and their output. tools/transfer does the work.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/util/count_text.h"
#include "kv/offline/salvage.h"
#include "tools/kvctl/etcd_source.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/output/piecewise_sync.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/export.h"
#include "tools/transfer/formats.h"
#include "tools/transfer/sorter.h"
#include "tools/transfer/writer.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

using transfer::Action;
using transfer::Change;

transfer::SessionOptions session_options(const Context& context) {
  transfer::SessionOptions options{context.client.endpoints(),
                                   context.settings.duration("timeout")};
  if (context.settings.on("explain")) options.explain = say_timing;
  return options;
}

/// Runs the work, and turns its failure into a message and an exit status. The advice is for a
/// partition without a leader.
template <class Work>
int status_of_transfer(Work work, const char* advice = nullptr) {
  try {
    return work();
  } catch (const transfer::RequestFailure& failure) {
    const std::string place = failure.what();
    if (!place.empty()) return fail(kRefused, place + ": " + refusal_text(failure.answer.response));
    HttpResponse unused;
    const int status = accept_answer(failure.answer, unused);
    if (advice != nullptr && failure.code() == "no_leader") say(advice);
    return status;
  } catch (const transfer::Failure& failure) {
    return fail(kRefused, failure.what());
  }
}

void print_or_throw(std::string_view text) {
  if (!print(text) || !sync_full_piece(STDOUT_FILENO, text.size()))
    throw transfer::Failure("the output could not be written");
}

void print_lines(const transfer::Export& result) {
  for (transfer::SpoolReader lines(result.lines); lines.left() > 0;)
    print_or_throw(lines.bytes(std::min<std::uint64_t>(lines.left(), 1u << 20)));
}

/// It prints what it can, but fails after damage, and without a key if anything is lacking. So no
/// script takes a part for the whole store.
int export_directory(const std::string& dir, const std::string& prefix) {
  wal::PosixFileSystem files;
  transfer::Sorter sorter;
  const auto found = kv::salvage(files, dir, prefix, [&sorter](kv::Item&& item) {
    sorter.add({std::move(item.key), std::move(item.value),
                static_cast<std::uint64_t>(item.ttl.count()), item.lease});
    return true;
  });
  if (!found) return fail(kRefused, found.error().message());
  transfer::Export result;
  for (std::string line; const auto record = sorter.next(); line.clear(), ++result.keys) {
    transfer::append_export_line(line, *record);
    result.lines.append(line);
  }
  print_lines(result);
  for (const kv::Salvage::Partition& partition : found->partitions)
    say("partition " + std::to_string(partition.number) + " is as of revision " +
        std::to_string(partition.revision));
  for (const std::string& lack : found->lacks) say("warning: " + printable(lack));
  say("exported " + kv::count_text(result.keys, "key") + " from " + dir +
      ". Other nodes may have later writes, and its last ones may never have been answered");
  if (found->is_damaged) return fail(kRefused, "the export may lack keys, because of that damage");
  return result.keys == 0 && !found->lacks.empty() ? kRefused : kDone;
}

int export_prefix(const Context& context) {
  const Settings& settings = context.settings;
  if (settings.given("at") && settings.given("revision"))
    return fail(kUsage, "give --at or --revision, not both");
  if (settings.given("output") && context.output != Output::kJson)
    return fail(kUsage, "an export is always JSON lines; kvctl scan shows a table");
  transfer::ExportOptions options{.prefix = context.arguments[0],
                                  .allow_partial = settings.on("allow-partial")};
  if (settings.given("at") || settings.given("revision")) {
    const auto [name, value] = settings.given("at")
                                   ? past_named(settings.text("at"))
                                   : PastParameter("revision", settings.text("revision"));
    options.past = name + '=' + percent_encode(value);
  }
  if (settings.given("data-dir") && !options.past.empty())
    return fail(kUsage, "--data-dir reads the present of a node: leave out --at and --revision");
  const auto export_all = [&]() -> int {
    if (settings.given("data-dir"))
      return export_directory(settings.text("data-dir"), options.prefix);
    transfer::Session session(session_options(context));
    const transfer::Export result = transfer::read_export(session, options);
    print_lines(result);
    if (result.unknown_ttls > 0)
      say("warning: keys that were put below feature level 5, and are exported without a ttl even "
          "if they have one: " +
          std::to_string(result.unknown_ttls));
    say("exported " + kv::count_text(result.keys, "key") + " at revision " +
        std::to_string(result.revision));
    return kDone;
  };
  return status_of_transfer(export_all, kAdviceOnLostPartitions);
}

struct ImportRequest {
  std::string source = "-";
  transfer::SourceOptions reading;
  transfer::StagingOptions staging;
  std::optional<transfer::EtcdAccess> etcd;
};

/// Returns what --source-prefix becomes in the cluster.
std::string written_prefix(const Settings& settings) {
  const std::string& read = settings.text("source-prefix");
  return settings.text("prefix") +
         read.substr(std::min(read.size(), settings.text("strip-prefix").size()));
}

/// These four return what is wrong with the flags, if anything.
std::optional<std::string> read_table_flags(const Settings& settings, ImportRequest& request) {
  using transfer::Format, transfer::Quoting;
  for (const char* flag : {"key-column", "value-column", "quoting", "total-row"}) {
    if (!settings.given(flag)) continue;
    if (request.etcd || request.reading.format.value_or(Format::kCsv) != Format::kCsv)
      return settings.where(flag) + " is only for a table, which is --format csv";
    if (settings.text(flag).empty()) return settings.where(flag) + " must not be empty";
    request.reading.format = Format::kCsv;
  }
  transfer::CsvOptions& csv = request.reading.csv;
  csv.key_column = settings.text("key-column");
  csv.value_column = settings.text("value-column");
  for (const auto& [word, quoting] :
       {std::pair{"csv", Quoting::kCsv}, {"none", Quoting::kNone}, {"copy", Quoting::kCopy}})
    if (settings.text("quoting") == word) csv.quoting = quoting;
  if (settings.given("quoting") && !csv.quoting) return "--quoting is csv, none or copy";
  if (settings.text("total-row") == "skip") csv.total_row = transfer::TotalRow::kSkip;
  if (settings.text("total-row") == "keep") csv.total_row = transfer::TotalRow::kKeep;
  if (settings.given("total-row") && !csv.total_row) return "--total-row is skip or keep";
  return std::nullopt;
}

std::optional<std::string> read_source_flags(const Context& context, ImportRequest& request) {
  const Settings& settings = context.settings;
  if (settings.given("from") && !context.arguments.empty())
    return "name the source once: as an argument or with --from";
  if (settings.given("from")) request.source = settings.text("from");
  if (!context.arguments.empty()) request.source = context.arguments[0];
  if (!settings.given("from") && context.arguments.empty() && ::isatty(STDIN_FILENO) == 1)
    return "import needs a source: a file, a folder, or a pipe";
  if (settings.given("format")) {
    request.reading.format = transfer::format_named(settings.text("format"));
    if (!request.reading.format)
      return "--format is jsonl, json, csv, env, properties, consul, etcd, scan or dir";
  }
  const std::string& symlinks = settings.text("symlinks");
  if (symlinks == "follow")
    request.reading.symlinks = transfer::Symlinks::kFollow;
  else if (symlinks == "skip")
    request.reading.symlinks = transfer::Symlinks::kSkip;
  else if (settings.given("symlinks"))
    return "--symlinks is follow or skip";
  return read_etcd_source(settings, request.source, request.etcd);
}

std::optional<std::string> read_key_flags(const Settings& settings,
                                          transfer::StagingOptions& options) {
  options.prefix = settings.text("prefix");
  if (settings.given("strip-prefix")) options.strip_prefix = settings.text("strip-prefix");
  // The source says nothing of keys outside of this, so they must not be pruned.
  const std::string& read = settings.text("source-prefix");
  const std::string covered = written_prefix(settings);
  options.within = settings.given("within") ? settings.text("within") : covered;
  options.last_wins = settings.on("last-wins");
  if (settings.on("prune") && !read.empty() && !options.within.starts_with(covered))
    return "--within would let --prune delete keys that --source-prefix does not read: leave it "
           "out";
  for (const std::string flag : {"prune", "follow"})
    if (settings.on("if-absent") && settings.on(flag))
      return "--if-absent and --" + flag + " contradict each other";
  for (const std::string flag : {"all", "neighbours"})
    if (settings.on(flag) && !settings.on("prune")) return "--" + flag + " goes with --prune";
  if (settings.on("prune"))
    if (auto complaint = covers_neighbours(settings, options.within)) return complaint;
  if (settings.on("all")) return std::nullopt;
  if (settings.on("prune") && options.within.empty())
    return "--prune would delete every key that the source lacks: say where with --prefix or "
           "--within, or give --all";
  for (const char* flag : {"prefix", "within", "source-prefix"})
    if (settings.given(flag) && settings.text(flag).empty())
      return settings.where(flag) + " is empty: name a prefix, or leave the flag out";
  return std::nullopt;
}

std::optional<std::string> read_lease_flag(const Settings& settings,
                                           transfer::StagingOptions& options) {
  if (!settings.given("leased")) return std::nullopt;
  const std::string& word = settings.text("leased");
  options.leased = word == "skip" ? transfer::LeasedKeys::kSkip : transfer::LeasedKeys::kGivenTtl;
  if (word == "skip" || word == "permanent") return std::nullopt;
  if (const auto ttl = parse_duration(word))
    options.leased_ttl_ms = static_cast<std::uint64_t>(ttl->count());
  if (options.leased_ttl_ms < transfer::kTtlMillisecondsMin ||
      options.leased_ttl_ms > transfer::kTtlMillisecondsMax)
    return "--leased is skip, permanent, or a ttl from 1s to 10 years";
  return std::nullopt;
}

transfer::SourceReport stage_source(const ImportRequest& request, bool prune,
                                    transfer::Session& session, transfer::Staging& staging) {
  transfer::SourceReport report;
  bool has_asked = false;
  {
    ProgressLine progress("read");
    report = read_source(request.source, request.reading, [&](transfer::Record&& record) {
      // A cluster that cannot be used must show before a long source is read.
      if (!std::exchange(has_asked, true)) (void)session.get("/v1/node");
      staging.add(std::move(record));
      progress.show(staging.bytes(), 0);
    });
  }
  staging.finish();
  for (const std::string& warning : report.warnings) say("warning: " + warning);
  if (prune && staging.records() == 0)
    throw transfer::BadInput(
        "it has no keys, so --prune would delete all; kvctl del --prefix does that");
  if (staging.records() == 0) say("warning: the source has no keys");
  if (prune && report.incomplete)
    throw transfer::BadInput("it is incomplete, so --prune would delete too much");
  say("read " + kv::count_text(staging.records(), "key") + " as " +
      std::string(name_of(report.format)));
  return report;
}

const char* action_name(Action action) {
  constexpr std::array kNames{"create", "update", "delete", "skip (leased)"};
  return kNames.at(static_cast<std::size_t>(action));
}

std::string removal_name(transfer::Removal removal) {
  constexpr std::array kNames{"", "ttl", "lease", "possible ttl"};
  return kNames.at(static_cast<std::size_t>(removal));
}

std::string value_cell(const std::string& value) {
  constexpr std::size_t kCellBytesMax = 40;
  if (value.size() <= kCellBytesMax) return printable(value, Hidden::kInValues);
  return printable(value.substr(0, kCellBytesMax), Hidden::kInValues) + "... (" +
         size_text(value.size()) + ")";
}

std::vector<std::string> difference_row(const Change& change) {
  std::vector<std::string> row{action_name(change.action), printable(change.record.key)};
  if (change.action == Action::kSkip) return row;
  row.push_back(change.action == Action::kCreate ? "(absent)" : value_cell(change.before));
  row.push_back(change.action == Action::kDelete ? "(absent)" : value_cell(change.record.value));
  if (const std::uint64_t ttl = change.record.ttl_ms; ttl != 0)
    row.back() += " (ttl " + format_duration(std::chrono::milliseconds(ttl)) + ")";
  if (change.removes != transfer::Removal::kNothing)
    row.back() += " (" + removal_name(change.removes) + " removed)";
  return row;
}

std::string difference_json(const Change& change) {
  std::string out = std::string(R"({"action":")") + action_name(change.action) + "\",";
  transfer::append_json_member(out, "key", change.record.key);
  if (change.action == Action::kUpdate || change.action == Action::kDelete)
    transfer::append_json_member(out += ',', "now", change.before);
  if (change.action == Action::kUpdate || change.action == Action::kCreate)
    transfer::append_json_member(out += ',', "new", change.record.value);
  if (change.record.ttl_ms != 0) transfer::append_seconds(out += ",\"ttl\":", change.record.ttl_ms);
  if (change.removes != transfer::Removal::kNothing)
    transfer::append_json_member(out += ',', "removes", removal_name(change.removes));
  return out + '}';
}

using NamedCounts = std::vector<std::pair<std::string, std::uint64_t>>;

/// `overtaken` keys were to be created, but another client was faster.
NamedCounts counts_of(const transfer::Plan& plan, std::uint64_t overtaken = 0) {
  return {{"created", plan.count(Action::kCreate) - overtaken},
          {"updated", plan.count(Action::kUpdate)},
          {"deleted", plan.count(Action::kDelete)},
          {"unchanged", plan.unchanged() + overtaken},
          {"skipped", plan.count(Action::kSkip)}};
}

std::string json_members_of(const NamedCounts& counts) {
  std::string out;
  for (const auto& [name, count] : counts)
    out += (out.empty() ? "\"" : ",\"") + name + "\":" + std::to_string(count);
  return out;
}

/// Prints as it goes, with a table for every thousand rows, since there may be millions.
void print_differences(Output output, const transfer::Plan& plan) {
  const TextTable no_rows({"ACTION", "KEY", "NOW", "NEW"});
  TextTable table = no_rows;
  std::string text = output == Output::kJson ? "{\"changes\":[" : "";
  std::uint64_t rows = 0;
  plan.for_each([&](const Change& change) {
    if (output == Output::kJson) text += (rows == 0 ? "" : ",") + difference_json(change);
    if (output == Output::kRaw)
      text += action_name(change.action) + ('\t' + change.record.key) + '\n';
    if (output == Output::kTable && rows > 0 && rows % 1000 == 0)
      text += std::exchange(table, no_rows).text();
    if (output == Output::kTable) table.add(difference_row(change));
    if (text.size() > 64u << 10) print_or_throw(std::exchange(text, {}));
    ++rows;
  });
  if (output == Output::kJson) text += "]," + json_members_of(counts_of(plan)) + "}\n";
  print_or_throw(output == Output::kTable ? text + table.text() : text);
}

int show_import_result(Output output, const transfer::Plan& plan, const transfer::Written& done) {
  if (output == Output::kRaw) return show(std::to_string(done.changes) + "\n");
  NamedCounts counts = counts_of(plan, plan.writes() - done.changes);
  counts.insert(counts.end(), {{"transactions", done.transactions}, {"revision", done.revision}});
  if (output == Output::kJson) return show('{' + json_members_of(counts) + "}\n");
  TextTable table(
      {"CREATED", "UPDATED", "DELETED", "UNCHANGED", "SKIPPED", "TRANSACTIONS", "REVISION"});
  std::vector<std::string> row;
  for (const auto& [name, count] : counts) row.push_back(std::to_string(count));
  table.add(std::move(row));
  return show(table.text());
}

transfer::Plan plan_import(const Settings& settings, const ImportRequest& request,
                           transfer::Session& session) {
  try {
    transfer::Staging staging(request.staging);
    const auto report = stage_source(request, settings.on("prune"), session, staging);
    return make_plan(session, staging,
                     {.prune = settings.on("prune"),
                      .keep_old_values = settings.on("dry-run"),
                      .from_folder = report.format == transfer::Format::kTree,
                      .keeps_lifetimes = !report.has_lifetimes && !request.etcd,
                      .if_absent = settings.on("if-absent")});
  } catch (const transfer::BadInput& mistake) {
    const std::string name = request.source == "-" ? "stdin" : printable(request.source);
    throw transfer::Failure(name + ": " + mistake.what() + " (nothing was written)");
  }
}

/// `etcd` is null unless the source is a running etcd.
int import_once(const Context& context, const ImportRequest& request, transfer::Session& session,
                transfer::EtcdImport* etcd) {
  const Settings& settings = context.settings;
  transfer::Plan plan = plan_import(settings, request, session);
  if (const std::uint64_t skipped = plan.count(Action::kSkip); skipped > 0)
    say("keys that are left alone because they have or had a lease: " + std::to_string(skipped));
  if (!settings.on("dry-run")) {
    if (etcd != nullptr) etcd->prepare(plan);
    return show_import_result(context.output, plan,
                              write_plan(session, plan, settings.on("atomic")));
  }
  print_differences(context.output, plan);
  announce_plan(session, plan, settings.on("atomic"));
  say("dry run: " + std::to_string(plan.writes()) + " to change, " +
      std::to_string(plan.unchanged()) + " unchanged; nothing was written");
  return kDone;
}

int import_from_etcd(const Context& context, ImportRequest request, transfer::Session& session,
                     const transfer::EtcdAccess& access) {
  const Settings& settings = context.settings;
  if (!settings.given("leased")) request.staging.leased = transfer::LeasedKeys::kOnLeases;
  const auto etcd = transfer::open_etcd_import(access, session, request.staging);
  if (settings.on("follow")) etcd->refuse_loop(written_prefix(settings));
  request.reading.read_server = [&](const transfer::RecordSink& sink) { return etcd->read(sink); };
  const auto copy = [&] { return import_once(context, request, session, etcd.get()); };
  if (const int status = copy(); status != kDone) return status;
  if (settings.on("follow")) {
    catch_first_stop_signal();
    etcd->follow(copy, settings.on("prune"), stop_was_asked);
  }
  etcd->finish();
  return kDone;
}

int import_source(const Context& context) {
  const Settings& settings = context.settings;
  ImportRequest request;
  if (auto error = read_source_flags(context, request)) return fail(kUsage, *error);
  if (auto error = read_table_flags(settings, request)) return fail(kUsage, *error);
  if (auto error = read_key_flags(settings, request.staging)) return fail(kUsage, *error);
  if (auto error = read_lease_flag(settings, request.staging)) return fail(kUsage, *error);
  return status_of_transfer([&]() -> int {
    transfer::Session session(session_options(context));
    return request.etcd ? import_from_etcd(context, request, session, *request.etcd)
                        : import_once(context, request, session, nullptr);
  });
}

}  // namespace

Verb export_verb() {
  return {
      "export",
      "PREFIX",
      "write the keys with a prefix as JSON lines, from one snapshot",
      "kvctl export config/ > config.jsonl\n  set -o pipefail; kvctl export '' --at -10m | gzip > "
      "all.jsonl.gz",
      1,
      1,
      {text_flag("revision", "REV", "export the past at this revision"),
       text_flag("at", "TIME", "export the past at 2026-12-20T10:00:00Z, 10m ago, or a revision"),
       path_flag("data-dir", "DIR",
                 "read a stopped node's directory, or a folder of its quarantine"),
       switch_flag("allow-partial", "leave out keys that you may not read, in place of failing")},
      export_prefix};
}

Verb import_verb() {
  return {
      "import",
      "[FILE|DIR|-]",
      "store an export, a folder, JSON, CSV, a .env file, a dump of Consul or etcd, or a running "
      "etcd",
      "kvctl import < config.jsonl\n  kvctl import ./config --prefix config/ --prune --dry-run\n"
      "  kvctl import --from etcd://127.0.0.1:2379 --follow",
      0,
      1,
      with_etcd_source_flags(
          {text_flag("from", "SOURCE",
                     "the source, in place of the argument; without either, stdin"),
           text_flag("format", "FORMAT",
                     "jsonl, json, csv, env, properties, consul, etcd, scan or dir; else the "
                     "content says"),
           text_flag("key-column", "NAME",
                     "of a table: the title or the number of the keys' column"),
           text_flag("value-column", "NAME", "likewise for the values"),
           text_flag("quoting", "csv|none|copy",
                     "of a table: CSV's quotes; none, as by sqlite3 -tabs and psql -A; or the "
                     "backslashes of PostgreSQL's COPY"),
           text_flag("total-row", "skip|keep", "of a table: what becomes of a last row of sums"),
           text_flag("prefix", "P", "put this before every key"),
           text_flag("strip-prefix", "P", "first take this from the beginning of every key"),
           switch_flag("prune", "delete the keys below --prefix or --within that the source lacks"),
           switch_flag("all", "let --prune cover all keys"),
           switch_flag("neighbours", "let --prune cover a prefix such as app, and so apple too"),
           switch_flag("if-absent", "only create keys, and leave those that exist as they are"),
           text_flag("within", "P", "all keys must begin so, and --prune deletes only there"),
           switch_flag("dry-run", "show the differences and write nothing"),
           switch_flag("atomic", "fail if the changes do not fit into one transaction"),
           switch_flag("last-wins",
                       "take the last value of a key that has several, in place of failing"),
           text_flag("leased", "skip|permanent|TTL", "what becomes of keys that had a lease"),
           text_flag("symlinks", "follow|skip", "what becomes of symbolic links in a folder")}),
      import_source};
}

}  // namespace cairn::tools::ctl
