// kvctl txn: a transaction as JSON, or as lines for people.
#include <unistd.h>

#include <cstddef>
#include <optional>
#include <string>

#include "kv/command/util/count_text.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/txn_lines.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

constexpr std::size_t kTxnTextMax = 64u << 20;

std::optional<std::string> read_txn_text(const Context& context, std::string& why) {
  const std::string& file = context.settings.text("file");
  const bool from_stdin =
      context.arguments.empty() || (context.arguments.size() == 1 && context.arguments[0] == "-");
  if (!from_stdin) {
    std::string text;
    for (const std::string& line : context.arguments) {
      // An unset variable in the place of a condition must not let the writes run without it.
      if (without_blanks(line).empty()) {
        why = "an argument is empty: give a condition or an operation, or leave it out";
        return std::nullopt;
      }
      text += line + "\n";
    }
    if (file.empty()) return text;
    why = "give the transaction as arguments or with --file, not both";
    return std::nullopt;
  }
  if (file.empty() && ::isatty(STDIN_FILENO) == 1)
    say("type the transaction's lines; Ctrl-D at the beginning of a line sends it");
  const auto bytes = read_file(file.empty() ? "-" : file, kTxnTextMax, why);
  if (!bytes) return std::nullopt;
  return plain_file_text(*bytes);
}

void add_item_row(TextTable& table, const std::string& what, const boost::json::value& item) {
  if (!item.is_object()) return;
  table.add({what, printable(json_bytes(item.get_object(), "key").value_or("")),
             printable(json_bytes(item.get_object(), "value").value_or(""), Hidden::kInValues)});
}

/// Finishing a job requires the receipt and the job's revision, so both are shown.
void add_claim_rows(TextTable& table, const std::string& jobs, const boost::json::object& result,
                    const std::string& receipt) {
  const boost::json::array& items = json_array(result, "items");
  table.add({"claim", printable(jobs),
             kv::count_text(items.size(), "job") + (items.empty() ? "" : ", receipt " + receipt)});
  for (const auto& item : items)
    if (item.is_object())
      add_item_row(table, "  revision " + json_text(item.get_object(), "mod_revision"), item);
  if (const auto next = json_bytes(result, "next"))
    table.add({"  next", printable(*next), "give it as start to go on"});
}

void add_result_rows(TextTable& table, const boost::json::object& asked,
                     const boost::json::object& result, const std::string& revision) {
  if (const auto jobs = json_bytes(asked, "claim"))
    return add_claim_rows(table, *jobs, result, revision);
  for (const std::string verb : {"put", "delete", "get", "list", "add", "delete_prefix"}) {
    const std::optional<std::string> key = json_bytes(asked, verb);
    if (!key) continue;
    std::string outcome = json_text(result, "deleted") + " deleted";
    if (verb == "put") outcome = "version " + json_text(result, "version");
    if (verb == "add") outcome = json_text(result, "value");
    if (verb == "get") outcome = "(absent)";
    if (verb == "list")
      outcome = kv::count_text(json_array(result, "items").size(), "key") +
                (json_text(result, "more") == "true" ? ", and more" : "");
    if (const auto* item = result.if_contains("item"); item != nullptr && item->is_object())
      return add_item_row(table, verb, *item);
    table.add({verb, printable(*key), outcome});
    for (const auto& item : json_array(result, "items")) add_item_row(table, "", item);
    if (const auto* previous = result.if_contains("prev")) add_item_row(table, "  was", *previous);
  }
}

TextTable result_table(const boost::json::array& asked, const boost::json::array& results,
                       const std::string& revision) {
  TextTable table({"OPERATION", "KEY", "RESULT"});
  for (std::size_t i = 0; i < asked.size() && i < results.size(); ++i)
    if (asked[i].is_object() && results[i].is_object())
      add_result_rows(table, asked[i].get_object(), results[i].get_object(), revision);
  return table;
}

int run_txn(const Context& context) {
  std::string why;
  std::optional<std::string> body = read_txn_text(context, why);
  if (!body) return fail(kUsage, why);
  // JSON is sent as it is, so that the node judges doubled members and large numbers.
  if (!without_blanks(*body).starts_with('{')) {
    const auto parsed = parse_txn_lines(*body, why);
    if (!parsed) return fail(kUsage, why);
    body = boost::json::serialize(*parsed);
  }
  const auto asked = json_object(*body);
  for (const char* branch : {"then", "else"})
    for (const boost::json::object& operation : json_objects(asked, branch))
      if (auto complaint = covers_neighbours(context.settings,
                                             json_bytes(operation, "delete_prefix").value_or("")))
        return fail(kUsage, *complaint);
  if (context.settings.on("dry-run")) return show(std::string(without_blanks(*body)) + "\n");
  HttpRequest request = write_request("POST", "/v1/txn", *body);
  if (context.settings.given("idempotency-key"))
    request.fields.front().second =
        printable(context.settings.text("idempotency-key"), Hidden::kNone);
  request.fields.emplace_back("Content-Type", "application/json");
  add_fence(context, request);
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const auto answer = json_object(response.body);
  const bool succeeded = json_text(answer, "succeeded") == "true";
  const std::string revision = json_text(answer, "revision");
  const TextTable table = result_table(json_array(asked, succeeded ? "then" : "else"),
                                       json_array(answer, "results"), revision);
  if (int status = show(context, response, revision, table)) return status;
  if (!succeeded) return fail(kRefused, "a condition did not hold at revision " + revision);
  if (context.output == Output::kTable) say("done at revision " + revision);
  return kDone;
}

}  // namespace

Verb txn_verb() {
  return {
      "txn",
      "[LINE...] | --file FILE",
      "run a transaction",
      "kvctl txn 'if a == x' 'if version(b) < 5' 'put b 1' 'add n -1' else 'get a'\n"
      "  kvctl txn 'if c absent' 'put c \"two words\" ttl 10s' 'delete d' 'list p/ 10 reverse'\n"
      "  kvctl txn 'if number(stock) >= 10' 'add stock -10' 'add hits 1 ttl 1m keep_ttl'\n"
      "  kvctl txn 'claim {q}/jobs/ {q}/claims/ limit 4 ttl 30s'   # the revision is the receipt\n"
      "  kvctl txn < transaction.json",
      0,
      SIZE_MAX,
      {path_flag("file", "FILE", "JSON or lines; without it and without arguments, stdin"),
       text_flag("idempotency-key", "KEY", "a repeat with this key gets the first answer"),
       switch_flag("dry-run", "print the JSON and send nothing"), neighbours_flag(), fence_flag()},
      run_txn};
}

}  // namespace cairn::tools::ctl
