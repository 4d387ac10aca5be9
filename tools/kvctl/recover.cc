// kvctl recover: a cluster whose quorum is lost for good goes on with what survived.
#include <algorithm>
#include <boost/json.hpp>
#include <chrono>
#include <cinttypes>
#include <cmath>
#include <cstdio>

#include "cairn/kv/item.h"
#include "kv/command/util/plain_text.h"
#include "kv/offline/recover/recover.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/text_table.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

using Kind = Setting::Kind;

std::string joined(const auto& numbers) {
  std::string text;
  for (const auto number : numbers) text += (text.empty() ? "" : ", ") + std::to_string(number);
  return text.empty() ? "none" : text;
}

std::string part_name(const kv::RecoveredPart& part) {
  return part.group == kv::kMetadataGroup ? "metadata" : std::to_string(part.partition);
}

std::string keys_of(const kv::RecoveredPart& part) {
  std::string text;
  for (const std::string& key : part.last_keys)
    text += (text.empty() ? "" : " ") + boost::json::serialize(boost::json::string(key));
  return text;
}

std::string backup_date(const kv::Recovery& recovery) {
  std::string text;
  kv::append_utc_time(text, recovery.backup_ms);
  return text;
}

/// Returns when the part's last entry was made, or nothing if it has none.
std::string date_of(const kv::RecoveredPart& part) {
  std::string text;
  if (part.revision != 0)
    kv::append_utc_time(
        text, kv::time_of(part.revision).time_since_epoch() / std::chrono::milliseconds(1));
  return text;
}

/// Says whether the partition is taken from a replica that other nodes had replaced.
bool is_replaced_copy(const kv::RecoveredPart& part) {
  return part.left_behind && !part.outdated && part.group != kv::kMetadataGroup;
}

/// Tells of the survivors' copies that the cluster had gone beyond.
std::string old_copies_text(const kv::Recovery& recovery) {
  std::string text;
  for (const kv::RecoveredPart& p : recovery.parts) {
    const std::string copy = "partition " + part_name(p) + ": the copy on node " +
                             std::to_string(p.survivor) +
                             (p.revision != 0 ? " of " + date_of(p) : "");
    if (p.outdated)
      text += copy + " is older than the backup, which is taken instead\n";
    else if (is_replaced_copy(p))
      text += copy +
              " may be outdated, because other nodes had replaced it: any later writes are LOST\n";
  }
  return text;
}

boost::json::object losses_json(const kv::Recovery& recovery) {
  boost::json::array partitions;
  for (const kv::RecoveryLosses::Partition& p : recovery.losses.partitions)
    partitions.push_back(boost::json::object{
        {"partition", p.number},
        {"has_replica", p.has_replica},
        {"lost_share", p.lost_share},
        {"taken_from", boost::json::array(p.taken_from.begin(), p.taken_from.end())}});
  return {{"partitions", std::move(partitions)},
          {"transactions", recovery.losses.transactions},
          {"leases", recovery.losses.leases},
          {"backup_taken",
           recovery.backup_ms != 0 ? boost::json::value(backup_date(recovery)) : nullptr}};
}

std::string losses_text(const kv::Recovery& recovery) {
  const bool has_backup = recovery.backup_ms != 0;
  std::string text;
  for (const kv::RecoveryLosses::Partition& p : recovery.losses.partitions) {
    const std::string name = "partition " + std::to_string(p.number) + ": ";
    if (!p.taken_from.empty())
      text += name + "its side of a move is missing, so keys are taken from partition" +
              (p.taken_from.size() == 1 ? " " : "s ") + joined(p.taken_from) + "\n";
    const long percent = std::lround(std::ceil(100 * p.lost_share));
    if (percent > 0)
      text += name + (percent >= 100 ? "all" : "about " + std::to_string(percent) + " %") +
              " of its keys are LOST" +
              (has_backup ? ", and go back to the backup of " + backup_date(recovery) : "") + "\n";
    if (!p.has_replica)
      text += name + "no replica is left, so its locks end, and its leases" +
              (p.number == 0 ? ", the cluster's settings" : "") + " and quotas on its {tags} are " +
              (has_backup ? "as in the backup\n" : "gone\n");
  }
  if (recovery.parts.size() == 1)  // only the metadata
    text += std::string("no partition is left, so users, roles and tokens are ") +
            (has_backup ? "as in the backup\n" : "gone: set access control up again\n");
  if (const std::uint64_t count = recovery.losses.transactions)
    text += "transactions that a lost partition was to decide, and that may survive in part: " +
            std::to_string(count) + "\n";
  if (const std::uint64_t count = recovery.losses.leases)
    text += std::string("leases of a lost partition that end with their keys in the others") +
            (has_backup ? ", unless the backup has them: " : ": ") + std::to_string(count) + "\n";
  return text;
}

/// Nothing in a directory tells that another one is being recovered too.
std::string warning_of_two_clusters(const kv::Recovery& recovery) {
  return "warning: only the directories that are named here form the new cluster, without node" +
         std::string(recovery.dead.size() == 1 ? " " : "s ") + joined(recovery.dead) +
         ". Running recover on each survivor's machine makes two clusters or more, which never "
         "join. If another node has survived, copy its directory here and name all in one "
         "--survivor; or start it empty afterwards, and add it with kvctl member add";
}

std::string as_json(const kv::Recovery& recovery, bool done) {
  boost::json::object out;
  boost::json::array survivors, dead, parts;
  for (const kv::NodeNumber node : recovery.survivors) survivors.emplace_back(node);
  for (const kv::NodeNumber node : recovery.dead) dead.emplace_back(node);
  for (const kv::RecoveredPart& p : recovery.parts) {
    if (p.outdated) continue;
    boost::json::array keys;
    for (const std::string& key : p.last_keys) keys.emplace_back(key);
    parts.push_back(boost::json::object{{"partition", part_name(p)},
                                        {"survivor", p.survivor},
                                        {"last", std::to_string(p.last)},
                                        {"term", std::to_string(p.last_term)},
                                        {"committed", std::to_string(p.commit)},
                                        {"odd", p.odd},
                                        {"date", date_of(p)},
                                        {"left_behind", p.left_behind},
                                        {"last_keys", std::move(keys)}});
  }
  out["done"] = done;
  out["cluster_id"] = kv::cluster_text(recovery.cluster);
  out["former_cluster_id"] = kv::cluster_text(recovery.former);
  out["epoch"] = std::to_string(recovery.epoch);
  out["survivors"] = std::move(survivors);
  out["dead"] = std::move(dead);
  out["partitions"] = std::move(parts);
  out["losses"] = losses_json(recovery);
  out["makes_tokens_stale"] = recovery.makes_tokens_stale;
  out["damaged_logs"] =
      boost::json::array(recovery.damaged_logs.begin(), recovery.damaged_logs.end());
  return boost::json::serialize(out) + "\n";
}

std::string as_text(const kv::Recovery& recovery, bool done) {
  TextTable table(
      {"PARTITION", "FROM NODE", "LOG UP TO", "TERM", "KNOWN COMMITTED", "DATE", "LAST KEYS"});
  for (const kv::RecoveredPart& p : recovery.parts)
    if (!p.outdated)
      table.add({part_name(p), std::to_string(p.survivor), std::to_string(p.last),
                 std::to_string(p.last_term), std::to_string(p.commit), date_of(p), keys_of(p)});
  std::string text = table.text() + old_copies_text(recovery);
  for (const kv::RecoveredPart& p : recovery.parts)
    if (p.odd)
      text += "partition " + part_name(p) +
              ": a majority had found this state to differ from theirs; it is taken as it is\n";
  for (const kv::NodeNumber node : recovery.damaged_logs)
    text += "node " + std::to_string(node) +
            ": its log is damaged, so any writes that it had above LOG UP TO are LOST\n";
  text += losses_text(recovery);
  if (recovery.makes_tokens_stale)
    text += "all fencing tokens become stale, and a lock that is held stays taken for one ttl\n";
  text +=
      "survivors: " + joined(recovery.survivors) + "; given up: " + joined(recovery.dead) + "\n";
  if (!recovery.dead.empty()) text += "Lost is whatever the others committed above LOG UP TO.\n";
  text +=
      "What stands between KNOWN COMMITTED and LOG UP TO is kept, even if it was never "
      "acknowledged.\n";
  const bool several_partitions = recovery.parts.size() > 2;  // One part is the metadata.
  if (several_partitions)
    text +=
        "A transaction across partitions that is among the lost writes may survive in part. None "
        "of its\nkeys stays locked.\n";
  const std::string from = kv::cluster_text(recovery.former);
  const std::string to = kv::cluster_text(recovery.cluster);
  if (!done)
    return text + "Nothing was changed. With --yes the survivors go on without the others, for " +
           "good, as a new cluster.\nMake sure that the others do not run: they stop serving as " +
           "soon as they hear of it.\n";
  text += "done: cluster " + from + " goes on as cluster " + to + ". Start the survivors.\n";
  if (!recovery.dead.empty())
    text +=
        "Should the others come back, they serve no more as soon as they reach a survivor; "
        "kvctl member add\nbrings them back. What only they had stays in their quarantine/.\n"
        "Until then a majority of them accepts writes, and an older kvd for two seconds longer:\n"
        "take them out of clients' endpoints and load balancers now.\n";
  return text;
}

int recover(const Context& context) {
  const bool yes = context.settings.on("yes");
  const auto dirs = context.settings.list("survivor");
  if (dirs.empty()) return fail(kUsage, "--survivor DIR is missing; see kvctl recover --help");
  const kv::RecoveryOptions options{
      context.settings.on("give-up"), context.settings.text("fill-from"),
      context.settings.on("keep-tokens"), context.settings.on("without-tokens")};
  if (options.keep_tokens && options.without_tokens)
    return fail(kUsage, "give --keep-tokens or --without-tokens, not both");
  if (options.gives_up && !options.backup.empty())
    return fail(kUsage, "give --give-up or --fill-from, not both");
  wal::PosixFileSystem files;
  auto recovery = kv::recover(files, dirs, false, options);
  if (recovery && !recovery->dead.empty()) say(warning_of_two_clusters(*recovery));
  const bool accepts_loss = options.gives_up || !options.backup.empty();
  const bool takes_replaced = recovery && std::ranges::any_of(recovery->parts, is_replaced_copy);
  if (takes_replaced && !accepts_loss)
    return fail(kRefused, old_copies_text(*recovery) +
                              "name another survivor too, take what is newer from a backup with "
                              "--fill-from FILE, or go on with these copies with --give-up");
  if (recovery && accepts_loss && !takes_replaced && !recovery->losses.has_lost_keys())
    say(std::string("the survivors have the keys of all partitions, so none are given up") +
        (options.backup.empty() ? "" : ", and the backup has no newer state of any"));
  if (recovery && yes) recovery = kv::recover(files, dirs, true, options);
  if (!recovery) return fail(kRefused, recovery.error().message());
  const bool written =
      print(context.output == Output::kTable ? as_text(*recovery, yes) : as_json(*recovery, yes));
  if (yes && options.without_tokens)
    say("access tokens are left out; kvd --admin-token-to FILE makes an administrator's");
  if (yes && !accepts_loss && !recovery->damaged_logs.empty())
    return fail(kRefused,
                "the survivors can be started, but writes may be lost with their damaged logs: "
                "check your latest writes; --give-up accepts such a loss");
  return written ? kDone : kRefused;
}

}  // namespace

Verb recover_verb() {
  return {"recover",
          "",
          "go on without members that are lost for good",
          "kvctl recover --survivor n3\n  kvctl recover --survivor n4,n5 --fill-from monday.cairn "
          "--yes",
          0,
          0,
          {text_flag("survivor", "DIR,...", "all directories that survived, of stopped nodes",
                     Kind::kPaths),
           switch_flag("yes", "do it; without, only say what may be lost"),
           switch_flag("give-up", "go on without the keys of partitions that no survivor has"),
           path_flag("fill-from", "FILE",
                     "take lost partitions from this backup, and all that are newer in it"),
           switch_flag("keep-tokens", "keep the backup's access tokens, even those revoked since"),
           switch_flag("without-tokens", "keep users and roles, but drop all access tokens")},
          recover};
}

}  // namespace cairn::tools::ctl
