// kvctl undo: makes the keys below a prefix what they were. Each write is guarded by the revision
// that the shown difference was computed from, so nobody's newer write is lost unseen.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

// A step stays within a node's default limits, also where JSON makes a byte six times as long.
constexpr std::size_t kStepKeysMax = 512;
constexpr std::size_t kStepBytesMax = 1u << 20;
constexpr std::size_t kShownValueMax = 40;

struct Version {
  std::string key, value;
  std::uint64_t revision = 0;
  bool leased = false;
  bool has_ttl = false;
};

/// Reads the keys below a prefix in order, one page in memory at a time.
class Listing {
 public:
  /// `moment` is the query parameter that names the past, or has an empty name for the present.
  Listing(const Context& context, PastParameter moment)
      : context_(context), moment_(std::move(moment)) {}

  /// Moves to the next key, and returns the exit status.
  int advance() {
    while (at_ == page_.size() && !ended_)
      if (int status = fetch()) return status;
    current.reset();
    if (at_ == page_.size() || !page_[at_].is_object()) return kDone;
    const auto& item = page_[at_++].get_object();
    current = {json_bytes(item, "key").value_or(""), json_bytes(item, "value").value_or(""),
               json_number(item, "mod_revision"), item.contains("lease"), item.contains("ttl")};
    return kDone;
  }

  std::optional<Version> current;

 private:
  int fetch() {
    Target target("/v1/kv");
    target.with("prefix", context_.arguments[0]).with("limit", "1000");
    if (!moment_.first.empty()) target.with(moment_.first, moment_.second);
    if (!cursor_.empty()) target.with("cursor", cursor_);
    HttpResponse response;
    // The present may mix revisions, since each write is guarded by what was read of its key.
    Answer fetched = fetch_allowing_changes(context_, {"GET", target.text(), {}, ""});
    if (int status = accept_answer(std::move(fetched), response)) return status;
    const auto answer = json_object(response.body);
    if (json_text(answer, "filtered") == "true")
      return fail(kRefused,
                  "forbidden: your rights hide a part of this prefix, so undo cannot see all that "
                  "has changed; name a prefix that you may read, or ask an administrator");
    // "Ten minutes ago" moves on, so later pages name the revision of the first.
    if (moment_.first == "at") moment_ = {"revision", json_text(answer, "revision")};
    page_ = json_array(answer, "items");
    at_ = 0;
    cursor_ = json_text(answer, "next");
    ended_ = cursor_.empty();
    return kDone;
  }

  const Context& context_;
  PastParameter moment_;
  boost::json::array page_;
  std::size_t at_ = 0;
  std::string cursor_;
  bool ended_ = false;
};

struct Difference {
  std::optional<Version> now, then;

  [[nodiscard]] const std::string& key() const { return now ? now->key : then->key; }
  /// A key of a lease belongs to whoever keeps that alive, and one that came back would never end.
  [[nodiscard]] bool leased() const { return (then && then->leased) || (now && now->leased); }
  /// A key that was permanent then is made so again, whatever ttl it has got since.
  [[nodiscard]] bool timed() const { return then ? then->has_ttl : now->has_ttl; }
  [[nodiscard]] bool skipped() const { return leased() || timed(); }
  [[nodiscard]] bool differs() const {
    return !then || !now || then->value != now->value || (now->has_ttl && !skipped());
  }
  /// Says whether it adds a key or bytes, which a quota may refuse.
  [[nodiscard]] bool grows() const {
    return then && (!now || then->value.size() > now->value.size());
  }
  [[nodiscard]] const char* action() const {
    if (skipped()) return leased() ? "skip (leased)" : "skip (ttl)";
    return !then ? "delete" : now ? "revert" : "restore";
  }
};

using Step = std::vector<const Difference*>;

int find_differences(const Context& context, std::vector<Difference>& found) {
  Listing past(context, past_named(context.settings.text("to")));
  Listing present(context, {});
  if (int status = past.advance()) return status;
  if (int status = present.advance()) return status;
  while (past.current || present.current) {
    const bool both = past.current && present.current;
    Difference next;
    if (past.current && (!both || past.current->key <= present.current->key))
      next.then = past.current;
    if (present.current && (!both || present.current->key <= past.current->key))
      next.now = present.current;
    if (int status = next.then ? past.advance() : kDone) return status;
    if (int status = next.now ? present.advance() : kDone) return status;
    if (next.differs()) found.push_back(std::move(next));
  }
  return kDone;
}

/// Appends differences that may share a transaction, in as few steps as they need.
void append_steps(const Step& differences, std::vector<Step>& steps) {
  std::size_t bytes = 0;
  for (const Difference* difference : differences) {
    const std::size_t size =
        2 * difference->key().size() + (difference->then ? difference->then->value.size() : 0);
    if (bytes == 0 || bytes + size > kStepBytesMax || steps.back().size() == kStepKeysMax) {
      steps.emplace_back();
      bytes = 0;
    }
    steps.back().push_back(difference);
    bytes += size;
  }
}

/// Cuts the differences into transactions.
std::vector<Step> plan_steps(const std::vector<Difference>& differences) {
  Step all;
  for (const Difference& difference : differences)
    if (!difference.skipped()) all.push_back(&difference);
  std::vector<Step> steps;
  append_steps(all, steps);
  if (steps.size() <= 1) return steps;
  // What makes room goes first, so that a quota which holds the result is never in the way.
  steps.clear();
  for (const bool grows : {false, true}) {
    Step part = all;
    std::erase_if(part, [grows](const Difference* one) { return one->grows() != grows; });
    append_steps(part, steps);
  }
  return steps;
}

std::string step_body(const Step& step) {
  boost::json::array conditions, operations;
  for (const Difference* difference : step) {
    boost::json::object guard{{"mod_revision", difference->now ? difference->now->revision : 0}};
    set_json_bytes(guard, "key", difference->key());
    conditions.emplace_back(std::move(guard));
    boost::json::object operation;
    set_json_bytes(operation, difference->then ? "put" : "delete", difference->key());
    if (difference->then) set_json_bytes(operation, "value", difference->then->value);
    operations.emplace_back(std::move(operation));
  }
  return boost::json::serialize(
      boost::json::object{{"if", std::move(conditions)}, {"then", std::move(operations)}});
}

int write_steps(const Context& context, const std::vector<Step>& steps) {
  for (std::size_t done = 0; done < steps.size(); ++done) {
    HttpRequest request = write_request("POST", "/v1/txn", step_body(steps[done]));
    request.fields.emplace_back("Content-Type", "application/json");
    HttpResponse response;
    int status = exchange(context, request, response);
    const auto answer = json_object(response.body);
    if (status == kDone && json_text(answer, "succeeded") != "true")
      status = fail(kRefused, "a key was changed meanwhile; run undo again to see how");
    if (status != kDone && done > 0)
      say(std::to_string(done) + " of " + std::to_string(steps.size()) + " steps were written");
    if (status != kDone) return status;
    say("step " + std::to_string(done + 1) + " of " + std::to_string(steps.size()) +
        " written at revision " + json_text(answer, "revision"));
  }
  return kDone;
}

std::string shown_value(const std::optional<Version>& version) {
  if (!version) return "(absent)";
  if (version->value.size() <= kShownValueMax) return printable(version->value, Hidden::kInValues);
  return printable(version->value.substr(0, kShownValueMax), Hidden::kInValues) + "... (" +
         size_text(version->value.size()) + ")";
}

int show_differences(const Context& context, const std::vector<Difference>& differences,
                     std::size_t steps) {
  TextTable table({"ACTION", "KEY", "NOW", "THEN"});
  boost::json::array changes;
  std::string raw;
  for (const Difference& d : differences) {
    if (context.output == Output::kTable)
      table.add({d.action(), printable(d.key()), shown_value(d.now), shown_value(d.then)});
    if (context.output == Output::kRaw) raw += d.action() + ("\t" + d.key()) + "\n";
    if (context.output != Output::kJson) continue;
    boost::json::object change{{"action", d.action()}};
    set_json_bytes(change, "key", d.key());
    if (d.now) set_json_bytes(change, "now", d.now->value);
    if (d.then) set_json_bytes(change, "then", d.then->value);
    changes.emplace_back(std::move(change));
  }
  if (context.output != Output::kJson)
    return show(context.output == Output::kRaw ? raw : table.text());
  const boost::json::object all{{"changes", std::move(changes)}, {"steps", steps}};
  return show(boost::json::serialize(all) + "\n");
}

/// Without history, only a moment after which nothing has changed can still be read.
void warn_if_history_is_off(const boost::json::object& history) {
  if (json_text(history, "window") == "0")
    say("history is off, so no change can be undone; `kvctl history 10m` keeps changes from now "
        "on");
}

/// Names the keys that come back as permanent ones although they may have had a ttl.
void warn_of_unknown_ttls(const std::vector<Difference>& differences, std::uint64_t until) {
  constexpr std::size_t kNamedKeysMax = 20;
  std::size_t count = 0;
  std::string names;
  for (const Difference& d : differences) {
    if (d.skipped() || !d.then || d.then->revision > until) continue;
    if (++count <= kNamedKeysMax) names += " " + printable(d.key());
  }
  if (count > kNamedKeysMax) names += " and " + std::to_string(count - kNamedKeysMax) + " more";
  if (count > 0)
    say("warning: undo cannot tell which keys had a ttl if they were put below feature level 5. "
        "These come back without one, so delete those that were meant to expire:" +
        names);
}

int undo(const Context& context) {
  if (!context.settings.given("to"))
    return fail(kUsage, "undo needs --to: a time ago such as 10m, a date and time, or a revision");
  if (auto complaint = covers_too_much(context.settings, context.arguments[0]))
    return fail(kUsage, *complaint);
  std::vector<Difference> differences;
  HttpResponse response;
  if (int status = exchange(context, {"GET", "/v1/history", {}, ""}, response)) return status;
  const auto history = json_object(response.body);
  warn_if_history_is_off(history);
  if (int status = find_differences(context, differences)) return status;
  const std::vector<Step> steps = plan_steps(differences);
  if (int status = show_differences(context, differences, steps.size())) return status;
  warn_of_unknown_ttls(differences, json_number(history, "ttls_unknown_until"));
  if (const auto skipped = std::ranges::count_if(differences, &Difference::skipped); skipped > 0)
    say("keys that are skipped because they have or had a lease or a ttl: " +
        std::to_string(skipped));
  if (steps.empty())
    say(differences.empty() ? "there is nothing to undo" : "nothing else has changed");
  if (steps.size() > 1)
    say("this takes " + std::to_string(steps.size()) +
        " transactions: each is atomic, but readers can see the state between them");
  if (!context.settings.on("dry-run")) return write_steps(context, steps);
  say("dry run: nothing was written");
  return kDone;
}

}  // namespace

Verb undo_verb() {
  return {"undo",
          "PREFIX --to TIME|REV",
          "restore the keys with a prefix to an earlier state",
          "kvctl undo config/ --to 10m --dry-run\n  kvctl undo config/ --to 2026-12-20T10:00:00Z",
          1,
          1,
          {text_flag("to", "TIME|REV", "a time ago with its unit, a date and time, or a revision"),
           switch_flag("dry-run", "show the difference and write nothing"), all_flag(),
           neighbours_flag()},
          undo};
}

}  // namespace cairn::tools::ctl
