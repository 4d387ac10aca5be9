#include "tools/lib/text/txn_lines.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <utility>
#include <vector>

#include "tools/lib/text/json_view.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

using Words = std::vector<std::string>;
/// What is wrong with a line; empty if nothing is.
using Complaint = std::string;

constexpr const char* kConditionForms =
    "a condition is \"if KEY exists\", \"if KEY absent\", \"if KEY == VALUE\" (or !=), or \"if "
    "number(KEY) < NUMBER\" (also version, revision and create_revision, with == != < <= > >=)";
constexpr const char* kOperationForms =
    "a line is \"if ...\", \"else\", \"put KEY VALUE [ttl TIME | lease ID] [keep_ttl]\", "
    "\"delete KEY\", \"get KEY\", \"list PREFIX [LIMIT] [start KEY] [end KEY] [reverse]\", "
    "\"claim JOBS UNDER [limit N] ttl TIME | lease ID [start KEY] [end KEY]\", "
    "\"add KEY NUMBER [ttl TIME] [keep_ttl]\" or "
    "\"delete_prefix PREFIX\" ('' all for all keys); put quotes around words with blanks";
constexpr std::string_view kWordBlanks = " \t";
// No line or transaction that a node can be set to take is beyond these.
constexpr std::size_t kLineWordsMax = 16;
constexpr std::size_t kTxnLinesMax = 4 * 65'536;
constexpr std::size_t kTxnLinesBytesMax = 16u << 20;

std::string keyword_of(std::string word) {
  for (char& c : word)
    c = c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return word;
}

/// For a word such as "version(KEY)", returns the member of a condition that it compares with a
/// number. It is empty for all other words.
std::string_view compared_member(std::string_view word) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kMembers{
      {{"number(", "value"},
       {"version(", "version"},
       {"revision(", "mod_revision"},
       {"mod_revision(", "mod_revision"},
       {"create_revision(", "create_revision"}}};
  const std::string head = keyword_of(std::string(word.substr(0, word.find('(') + 1)));
  for (const auto& [written, member] : kMembers)
    if (written == head) return member;
  return {};
}

/// Appends what stood between double quotes. \n, \t, \" and \\ are escapes, and any other backslash
/// stands for itself. A text that has both kinds, or is a path such as C:\temp, was most likely not
/// written with escapes in mind, and is refused rather than changed.
Complaint append_unescaped(std::string_view text, std::string& word) {
  bool has_escape = false;
  bool has_plain_backslash = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char next = text[at] == '\\' && at + 1 < text.size() ? text[at + 1] : '\0';
    if (next == 'n' || next == 't' || next == '"' || next == '\\') {
      word += next == 'n' ? '\n' : next == 't' ? '\t' : next;
      has_escape = true;
      ++at;
    } else {
      word += text[at];
      has_plain_backslash = has_plain_backslash || text[at] == '\\';
    }
  }
  const bool is_windows_path = text.size() > 3 && text.substr(1, 2) == ":\\" &&
                               std::isalpha(static_cast<unsigned char>(text[0])) != 0 &&
                               (text[3] == 'n' || text[3] == 't');
  if (!has_escape || !(has_plain_backslash || is_windows_path)) return {};
  return R"(between double quotes \n, \t, \" and \\ are escapes, which would change this text: )"
         "put it in single quotes to keep it as it is, or double each backslash that is to stay";
}

/// Moves the quoted text with which `rest` begins to the end of `word`.
Complaint take_quoted(std::string_view& rest, std::string& word) {
  const char quote = rest.front();
  std::size_t end = 1;
  while (end < rest.size() && rest[end] != quote) end += quote == '"' && rest[end] == '\\' ? 2 : 1;
  if (end >= rest.size()) return "a quote is not closed";
  const std::string_view text = rest.substr(1, end - 1);
  rest.remove_prefix(end + 1);
  if (quote == '"') return append_unescaped(text, word);
  word += text;
  return {};
}

/// A quote counts only around a whole word, or around the key in "if version(KEY)". Elsewhere it
/// is a part of the word, so an apostrophe, a JSON value or a function call needs no escape.
Complaint split_words(std::string_view rest, Words& words) {
  while (!rest.empty() && words.size() < kLineWordsMax) {
    const std::string_view bare = rest.substr(0, rest.find_first_of(kWordBlanks));
    const bool is_subject =
        words.size() == 1 && (keyword_of(words[0]) == "if" || keyword_of(words[0]) == "and");
    const std::size_t open = is_subject && !compared_member(bare).empty() ? bare.find('(') + 1 : 0;
    if (open < bare.size() && (bare[open] == '"' || bare[open] == '\'')) {
      std::string& word = words.emplace_back(bare.substr(0, open));
      rest.remove_prefix(open);
      if (Complaint complaint = take_quoted(rest, word); !complaint.empty()) return complaint;
      const std::string_view behind = rest.substr(0, rest.find_first_of(kWordBlanks));
      if (behind != (open > 0 ? ")" : ""))
        return "a word goes on behind its closing quote: put quotes around all of it";
      word += behind;
      rest.remove_prefix(behind.size());
    } else {
      words.emplace_back(bare);
      rest.remove_prefix(bare.size());
    }
    rest.remove_prefix(std::min(rest.find_first_not_of(kWordBlanks), rest.size()));
  }
  return {};
}

std::optional<std::int64_t> signed_number_of(std::string_view digits) {
  if (digits.starts_with('+') && !digits.starts_with("+-")) digits.remove_prefix(1);
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc{} || end != digits.data() + digits.size()) return std::nullopt;
  return number;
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
  const std::string_view member = subject.ends_with(')') ? compared_member(subject) : "";
  if (!member.empty()) {
    const std::size_t open = subject.find('(');
    set_json_bytes(condition, "key", subject.substr(open + 1, subject.size() - open - 2));
    boost::json::value operand;
    if (member == "value") {
      const auto number = signed_number_of(words[3]);
      if (!number) return "number(KEY) is compared with a whole number of 64 bits";
      operand = *number;
    } else {
      const auto number = parse_number(words[3]);
      if (!number) return std::string(member) + " is compared with a whole number";
      operand = *number;
    }
    if (relation->empty() && member != "value")
      condition[member] = operand;
    else
      condition[member].emplace_object()[relation->empty() ? "eq" : *relation] = operand;
    return {};
  }
  set_json_bytes(condition, "key", subject);
  if (relation->empty())
    set_json_bytes(condition, "value", words[3]);
  else if (*relation == "ne")
    condition["value"].emplace_object()["ne"] = words[3];
  else
    return "values are bytes, among which 10 comes before 9: compare them with == or !=, or "
           "write number(KEY) to compare numbers";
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

void take_keep_ttl(Words& words, boost::json::object& operation) {
  if (words.size() <= 3 || keyword_of(words.back()) != "keep_ttl") return;
  operation["keep_ttl"] = true;
  words.pop_back();
}

Complaint read_put(Words words, boost::json::object& operation) {
  take_keep_ttl(words, operation);
  const std::string life = words.size() == 5 ? keyword_of(words[3]) : "";
  if (words.size() != 3 && life != "ttl" && life != "lease") return kOperationForms;
  set_json_bytes(operation, "value", words[2]);
  if (!life.empty()) operation[life] = words[4];
  return {};
}

boost::json::value ttl_named(const std::string& word) {
  const auto seconds = parse_number(word);
  return seconds ? boost::json::value(*seconds) : boost::json::value(word);
}

Complaint read_add(Words words, boost::json::object& operation) {
  take_keep_ttl(words, operation);
  const bool has_ttl = words.size() == 5 && keyword_of(words[3]) == "ttl";
  if (words.size() != 3 && !has_ttl) return kOperationForms;
  const auto by = signed_number_of(words[2]);
  if (!by) return "add takes a whole number of 64 bits";
  operation["by"] = *by;
  if (has_ttl) operation["ttl"] = ttl_named(words[4]);
  return {};
}

/// Reads the words from `at` on as options. They come in any order, and each at most once.
Complaint read_named_options(const Words& words, std::size_t at,
                             std::vector<std::string_view> allowed,
                             boost::json::object& operation) {
  for (; at < words.size(); ++at) {
    const std::string name = keyword_of(words[at]);
    if (std::erase(allowed, name) == 0) return kOperationForms;
    if (name == "reverse") {
      operation[name] = true;
    } else if (++at == words.size()) {
      return name + " lacks its value";
    } else if (name == "limit") {
      const auto limit = parse_number(words[at]);
      if (!limit) return "a limit is a whole number";
      operation[name] = *limit;
    } else if (name == "ttl") {
      operation[name] = ttl_named(words[at]);
    } else {
      set_json_bytes(operation, name, words[at]);
    }
  }
  return {};
}

Complaint read_list(Words words, boost::json::object& operation) {
  if (words.size() > 2 && parse_number(words[2])) words.insert(words.begin() + 2, "limit");
  return read_named_options(words, 2, {"limit", "start", "end", "reverse"}, operation);
}

Complaint read_claim(const Words& words, boost::json::object& operation) {
  if (words.size() < 3 || std::ranges::contains(Words{"under", "ttl", "lease", "limit"}, words[2]))
    return "claim takes two prefixes, as in \"claim {q}/jobs/ {q}/claims/ ttl 30s\"";
  set_json_bytes(operation, "under", words[2]);
  return read_named_options(words, 3, {"limit", "ttl", "lease", "start", "end"}, operation);
}

Complaint read_operation(const Words& words, boost::json::object& operation) {
  std::string verb = keyword_of(words[0]);
  if (verb == "del" || verb == "del_prefix") verb.insert(3, "ete");
  if (words.size() < 2) return kOperationForms;
  set_json_bytes(operation, verb, words[1]);
  if (verb == "put") return read_put(words, operation);
  if (verb == "add") return read_add(words, operation);
  if (verb == "list") return read_list(words, operation);
  if (verb == "claim") return read_claim(words, operation);
  if (verb == "delete_prefix" && words.size() == 3 && words[1].empty() &&
      keyword_of(words[2]) == "all") {
    operation["all"] = true;
    return {};
  }
  const bool known = verb == "get" || verb == "delete" || verb == "delete_prefix";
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
  std::size_t lines = 0, bytes = 0;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = without_blanks(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty() || line.front() == '#') continue;
    bytes += line.size();
    if (++lines > kTxnLinesMax || bytes > kTxnLinesBytesMax) {
      why = "line " + std::to_string(number) + ": the transaction is larger than any node takes";
      return std::nullopt;
    }
    Words words;
    Complaint complaint = split_words(line, words);
    if (complaint.empty()) complaint = parts.add(std::move(words));
    if (complaint.empty()) continue;
    why = "line " + std::to_string(number) + ": " + complaint + typographic_in(line);
    return std::nullopt;
  }
  if (!parts.body.empty()) return std::move(parts.body);
  why = std::string("the transaction is empty: ") + kOperationForms;
  return std::nullopt;
}

}  // namespace cairn::tools
