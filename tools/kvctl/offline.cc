// The verbs that look into a stopped node's directory: verify, wal dump.
#include <array>
#include <boost/json.hpp>
#include <cinttypes>
#include <cstdio>

#include "kv/offline/backups/backup_folder.h"
#include "kv/offline/verify.h"
#include "kv/offline/wal_dump.h"
#include "tools/kvctl/backup_folder.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

const char* name_of(kv::VerifiedGroup::Hash outcome) {
  constexpr std::array kNames{"not_recorded", "matches", "differs", "unreadable"};
  return kNames.at(static_cast<std::size_t>(outcome));
}

boost::json::object report_json(const std::string& dir, const kv::DirectoryReport& report) {
  boost::json::object out;
  out["directory"] = dir;
  out["whole"] = report.findings.empty();
  out["node"] = report.node;
  out["cluster_id"] = format_id(report.cluster);
  boost::json::array groups, findings, notes;
  for (const auto& g : report.groups) {
    groups.push_back(boost::json::object{{"group", g.group},
                                         {"applied", std::to_string(g.applied)},
                                         {"entries", std::to_string(g.entries)},
                                         {"digest", g.digest},
                                         {"state_hash", name_of(g.state_hash)}});
  }
  for (const auto& f : report.findings) {
    findings.push_back(boost::json::object{{"file", f.file},
                                           {"offset", f.offset ? std::to_string(*f.offset) : ""},
                                           {"what", f.what},
                                           {"advice", f.advice}});
  }
  for (const auto& n : report.notes) notes.emplace_back(n);
  out["groups"] = std::move(groups);
  out["findings"] = std::move(findings);
  out["notes"] = std::move(notes);
  return out;
}

/// Returns a line for each outcome that the groups' state hashes have.
std::string state_hash_lines(const kv::DirectoryReport& report) {
  using enum kv::VerifiedGroup::Hash;
  std::string text;
  for (const auto& [outcome, words] :
       {std::pair{kMatches, "the recomputed state hash matches the recorded one in group"},
        {kDiffers, "the recomputed state hash differs from the recorded one in group"},
        {kNotRecorded, "no state hash is recorded, so none was compared, in group"},
        {kUnreadable, "the state hash could not be recomputed in group"}}) {
    std::string groups;
    for (const kv::VerifiedGroup& group : report.groups)
      if (group.state_hash == outcome)
        groups += (groups.empty() ? " " : ", ") + std::to_string(group.group);
    if (groups.empty()) continue;
    text += words + std::string(groups.find(',') == std::string::npos ? "" : "s") + groups + "\n";
  }
  return text;
}

int verify_directory(const Context& context, const std::string& dir) {
  wal::PosixFileSystem files;
  const auto report = kv::verify_directory(files, dir);
  if (!report) return fail(kRefused, report.error().message());
  if (context.output != Output::kTable) {
    if (!print(boost::json::serialize(report_json(dir, *report)) + "\n")) return kRefused;
  } else {
    TextTable groups({"GROUP", "APPLIED", "ENTRIES", "DIGEST", "HOLDS"});
    for (const auto& g : report->groups) {
      groups.add(
          {std::to_string(g.group), std::to_string(g.applied), std::to_string(g.entries), g.digest,
           g.group == 0 ? "the cluster's metadata" : "partition " + std::to_string(g.group - 1)});
    }
    std::string text = dir + ": node " + std::to_string(report->node) + " of cluster " +
                       format_id(report->cluster) + ", " + std::to_string(report->tables) +
                       " tables, " + std::to_string(report->value_files) + " value files, " +
                       mebibytes(report->bytes) + "\n" +
                       (report->groups.empty() ? "" : groups.text() + state_hash_lines(*report));
    for (const auto& note : report->notes) text += "note: " + note + "\n";
    if (report->findings.empty()) text += "nothing is wrong\n";
    if (!print(text)) return kRefused;
  }
  for (const auto& f : report->findings) {
    const std::string at = f.offset ? " at " + std::to_string(*f.offset) : "";
    fail(kRefused, f.file + at + ": " + f.what + "; " + f.advice);
  }
  return report->findings.empty() ? kDone : kRefused;
}

int verify(const Context& context) {
  const std::string& path = context.arguments[0];
  wal::PosixFileSystem files;
  if (path != "-" && kv::is_backup_folder(files, path)) return verify_backup_folder(context, path);
  if (context.settings.given("history"))
    return fail(kUsage, "--history is only for a folder of backups");
  if (path != "-" && files.list(path)) return verify_directory(context, path);
  return verify_backup(context);
}

std::string wal_json(const kv::WalLine& line) {
  boost::json::object out;
  out["file"] = line.file;
  out["offset"] = std::to_string(line.offset);
  out["kind"] = line.kind;
  out["batch"] = std::to_string(line.batch);
  out["group"] = line.group;
  out["index"] = std::to_string(line.index);
  out["term"] = std::to_string(line.term);
  out["bytes"] = std::to_string(line.bytes);
  out["note"] = line.note;
  return boost::json::serialize(out) + "\n";
}

std::string wal_text(const kv::WalLine& line) {
  if (line.kind == "segment") return line.file + "  " + line.note + "\n";
  if (line.kind == "bad") {
    return "  " + std::to_string(line.offset) + "  bad: " + line.note + "\n";
  }
  char text[160];
  std::snprintf(text, sizeof text,
                "  %10" PRIu64 "  batch %-6" PRIu64 " %-12s group %-4u index %-8" PRIu64
                " term %-6" PRIu64 " %8" PRIu64 " bytes  ",
                line.offset, line.batch, line.kind.c_str(), line.group, line.index, line.term,
                line.bytes);
  return text + line.note + "\n";
}

int wal(const Context& context) {
  if (context.arguments[0] != "dump") return fail(kUsage, "usage: kvctl wal dump DIR");
  cairn::wal::PosixFileSystem files;
  bool written = true;
  bool bad = false;
  const auto done = kv::dump_wal(files, context.arguments[1], [&](const kv::WalLine& line) {
    bad = bad || line.kind == "bad";
    written = written && print(context.output == Output::kTable ? wal_text(line) : wal_json(line));
  });
  if (!done) return fail(kRefused, done.error().message());
  if (!written) return fail(kRefused, "the output could not be written");
  return bad ? fail(kRefused, "a segment is damaged; kvctl verify says what to do") : kDone;
}

}  // namespace

Verb verify_verb() {
  return {"verify",
          "DIR|FILE|-",
          "check a stopped node's directory, a backup, or a folder of backups",
          "kvctl verify cairn-data\n  zcat monday.cairn.gz | kvctl verify -",
          1,
          1,
          {text_flag("history", "NAME", "check only this one of a folder's histories")},
          verify};
}

Verb wal_verb() {
  return {"wal", "dump DIR", "print the records of a log", "kvctl wal dump cairn-data", 2, 2,
          {},    wal};
}

}  // namespace cairn::tools::ctl
