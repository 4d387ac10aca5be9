#include "tools/lib/txn_lines.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <utility>
#include <vector>

#include "tools/lib/json_view.h"
#include "tools/lib/plain_text.h"
#include "tools/lib/units.h"

namespace cairn::tools {
namespace {

using Words = std::vector<std::string>;
/// What is wrong with a line; empty if nothing is.
using Complaint = std::string;

constexpr const char* kConditionForms =
    "a condition is \"if KEY exists\", \"if KEY absent\", \"if KEY == VALUE\" (or !=), or \"if "
    "version(KEY) < NUMBER\" (also revision and create_revision, with == != < <= > >=)";
constexpr const char* kOperationForms =
    "a line is \"if ...\", \"else\", \"put KEY VALUE [ttl TIME | lease ID]\", \"delete KEY\", "
    "\"get KEY\", \"list PREFIX [LIMIT]\", \"add KEY NUMBER\" or \"delete_prefix PREFIX\"; put "
    "quotes around words with blanks";

/// Splits as a shell does, but only where a word or a parenthesis begins does a quote count, so an
/// apostrophe or a JSON value needs no escape. Returns nullopt if a quote is not closed.
std::optional<Words> words_of_line(std::string_view line) {
  Words words;
  bool in_word = false;
  char quote = 0;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    if (quote == '"' && c == '\\' && at + 1 < line.size()) {
      const char escaped = line[++at];
      words.back() += escaped == 'n' ? '\n' : escaped == 't' ? '\t' : escaped;
    } else if (quote != 0) {
      if (c != quote) words.back() += c;
      if (c == quote) quote = 0;
    } else if (c == ' ' || c == '\t') {
      in_word = false;
    } else {
      const bool opens = (c == '"' || c == '\'') && (!in_word || line[at - 1] == '(');
      if (!std::exchange(in_word, true)) words.emplace_back();
      if (opens) quote = c;
      if (!opens) words.back() += c;
    }
  }
  if (quote != 0) return std::nullopt;
  return words;
}

std::string keyword_of(std::string word) {
  for (char& c : word)
    c = c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return word;
}

/// Returns the relation's name in JSON, which is empty for equality.
std::optional<std::string_view> relation_named(std::string_view sign) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kRelations{
      {{"==", ""}, {"=", ""}, {"!=", "ne"}, {"<", "lt"}, {"<=", "le"}, {">", "gt"}, {">=", "ge"}}};
  for (const auto& [written, name] : kRelations)
    if (written == sign) return name;
  return std::nullopt;
}

Complaint read_comparison(const Words& words, boost::json::object& condition) {
  const auto relation = relation_named(words[2]);
  if (!relation) return kConditionForms;
  const std::string& subject = words[1];
  const std::size_t open = subject.ends_with(')') ? subject.find('(') : std::string::npos;
  std::string field = open == std::string::npos ? "" : keyword_of(subject.substr(0, open));
  if (field == "revision") field = "mod_revision";
  if (field == "version" || field == "mod_revision" || field == "create_revision") {
    const auto number = parse_number(words[3]);
    if (!number) return field + " is compared with a whole number";
    set_json_bytes(condition, "key", subject.substr(open + 1, subject.size() - open - 2));
    if (relation->empty()) condition[field] = *number;
    if (!relation->empty()) condition[field].emplace_object()[*relation] = *number;
    return {};
  }
  set_json_bytes(condition, "key", subject);
  if (relation->empty())
    set_json_bytes(condition, "value", words[3]);
  else if (*relation == "ne")
    condition["value"].emplace_object()["ne"] = words[3];
  else
    return "values are bytes, among which 10 comes before 9: compare them with == or !=";
  return {};
}

Complaint read_condition(const Words& words, boost::json::object& condition) {
  if (words.size() == 4) return read_comparison(words, condition);
  const std::string test = words.size() == 3 ? keyword_of(words[2]) : "";
  if (test != "exists" && test != "absent") return kConditionForms;
  set_json_bytes(condition, "key", words[1]);
  condition["exists"] = test == "exists";
  return {};
}

Complaint read_put(const Words& words, boost::json::object& operation) {
  const std::string life = words.size() == 5 ? keyword_of(words[3]) : "";
  if (words.size() != 3 && life != "ttl" && life != "lease") return kOperationForms;
  set_json_bytes(operation, "value", words[2]);
  if (!life.empty()) operation[life] = words[4];
  return {};
}

Complaint read_operation(const Words& words, boost::json::object& operation) {
  std::string verb = keyword_of(words[0]);
  if (verb == "del" || verb == "del_prefix") verb.insert(3, "ete");
  if (words.size() < 2) return kOperationForms;
  set_json_bytes(operation, verb, words[1]);
  if (verb == "put") return read_put(words, operation);
  if (verb == "add" && words.size() == 3) {
    std::string_view digits = words[2];
    if (digits.starts_with('+') && !digits.starts_with("+-")) digits.remove_prefix(1);
    std::int64_t by = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), by);
    if (error != std::errc{} || end != digits.data() + digits.size())
      return "add takes a whole number of 64 bits";
    operation["by"] = by;
    return {};
  }
  if (verb == "list" && words.size() == 3) {
    const auto limit = parse_number(words[2]);
    if (!limit) return "the limit of a list is a whole number";
    operation["limit"] = *limit;
    return {};
  }
  const bool known = verb == "get" || verb == "delete" || verb == "list" || verb == "delete_prefix";
  return known && words.size() == 2 ? "" : kOperationForms;
}

/// Collects the lines in the three parts of a transaction.
class TxnParts {
 public:
  Complaint add(Words words) {
    const std::string first = keyword_of(words[0]);
    if (first == "if" || first == "and") {
      if (part_ != "if") return "conditions come first: they all decide about the whole";
      return read_condition(words, next_entry());
    }
    if (first == "then" || first == "else") {
      if (part_ == "else") return "nothing follows the else part";
      part_ = first;
      words.erase(words.begin());
      if (words.empty()) return {};
    }
    if (part_ == "if") part_ = "then";
    return read_operation(words, next_entry());
  }

  boost::json::object body;

 private:
  boost::json::object& next_entry() {
    boost::json::value& entries = body[part_];
    if (!entries.is_array()) entries.emplace_array();
    return entries.get_array().emplace_back(boost::json::object()).get_object();
  }

  std::string part_ = "if";
};

}  // namespace

std::optional<boost::json::object> parse_txn_lines(std::string_view text, std::string& why) {
  TxnParts parts;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = without_blanks(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty() || line.front() == '#') continue;
    const std::optional<Words> words = words_of_line(line);
    const Complaint complaint = words ? parts.add(*words) : "a quote is not closed";
    if (complaint.empty()) continue;
    why = "line " + std::to_string(number) + ": " + complaint + typographic_in(line);
    return std::nullopt;
  }
  if (!parts.body.empty()) return std::move(parts.body);
  why = std::string("the transaction is empty: ") + kOperationForms;
  return std::nullopt;
}

}  // namespace cairn::tools
