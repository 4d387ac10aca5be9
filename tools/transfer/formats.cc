// Opens a source and tells its format.
#include "tools/transfer/formats.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>

#include "http/text/encodings.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/descriptor.h"
#include "tools/transfer/json_input.h"

namespace cairn::tools::transfer {
namespace {

/// In the order of Format.
constexpr std::array<std::string_view, 9> kFormatNames{"jsonl", "json", "env", "consul",    "etcd",
                                                       "dir",   "scan", "csv", "properties"};
/// It has room for the longest value with JSON's longest escapes.
constexpr std::size_t kBytesWithoutKeyMax = 64u << 20;
constexpr std::size_t kSampleBytes = 64u << 10;

/// What the first object of a sample shows, up to its end, a mistake or the sample's end.
struct FirstObject {
  struct Member {
    int start = 0;      // the first byte of its value
    std::string value;  // empty if the sample ends in it
  };
  std::map<std::string, Member, std::less<>> members;
  std::vector<FirstObject> items;  // the first element of a list of that name
  bool whole = false;

  explicit FirstObject(JsonInput& json) {
    try {
      json.object([&](const std::string& name) {
        Member& member = members[name] = {json.peek(), ""};
        if (name == "items" && member.start == '[') return read_items(json);
        member.value = json.any_value();
      });
      whole = true;
    } catch (const BadInput&) {
      whole = false;  // The format's own reader will name the mistake, if it is one.
    }
  }

  void read_items(JsonInput& json) {
    json.array([&] {
      if (!items.empty() || json.peek() != '{')
        json.any_value();
      else if (!items.emplace_back(json).whole)
        json.fail("the sample ends");
    });
  }

  [[nodiscard]] bool has(std::string_view name) const { return members.contains(name); }
  [[nodiscard]] Member member(std::string_view name) const {
    const auto found = members.find(name);
    return found == members.end() ? Member() : found->second;
  }
  [[nodiscard]] bool has_key() const {
    return member("key").start == '"' || member("key_base64").start == '"';
  }

  /// Cairn's items have these members too. But it quotes the version and not the revisions, while
  /// etcdctl quotes none and etcd's gateway all.
  [[nodiscard]] bool is_etcd_pair() const {
    return member("key").start == '"' && has("create_revision") && has("mod_revision") &&
           has("version") &&
           (member("version").start == '"') == (member("mod_revision").start == '"') &&
           http::decode_padded_base64(member("key").value) &&
           http::decode_padded_base64(member("value").value);
  }
  [[nodiscard]] bool is_etcd_dump() const {
    const Member header = member("header");
    return (has("header") && has("kvs")) ||
           (header.start == '{' && header.value.contains("\"raft_term\":"));
  }
  [[nodiscard]] bool is_etcd_v2_dump() const {
    return has("action") && member("node").start == '{';
  }
  [[nodiscard]] bool is_count_of_scan() const {
    return has("count") && has("revision") && members.size() == (has("filtered") ? 3u : 2u);
  }
  [[nodiscard]] bool is_refusal() const { return has("code") && has("detail") && has("retryable"); }
  [[nodiscard]] bool is_scan() const {
    if (items.empty()) return member("items").start == '[' && has("next") && has("revision");
    // A long value hides the members behind it.
    return items[0].has_key() &&
           (items[0].has("mod_revision") ||
            (!items[0].whole && items[0].members.size() == 2 && members.size() == 1));
  }
};

Format format_of_list(JsonInput& json) {
  if (json.peek() == '"')
    throw BadInput("it is a list of names without values; ask Consul with ?recurse, not ?keys");
  if (json.peek() != '{') return Format::kConsul;
  const FirstObject first(json);
  if (first.is_etcd_pair()) return Format::kEtcd;
  // Plain values can look like base64, so a list without Consul's flags is not taken for its.
  if (first.has("flags") || first.has("Flags")) return Format::kConsul;
  if (first.has_key() || first.has("value") || first.has("value_base64"))
    return Format::kNestedJson;
  if (!first.whole) return Format::kConsul;
  throw BadInput(
      "it is a JSON list, but its objects lack the fields \"key\" and \"value\". Rename theirs, "
      "as with `jq 'map({key: .Name, value: .Value})'`");
}

/// Returns the first line that is neither empty nor a comment of a .env file.
std::string_view first_line_of(std::string_view sample) {
  while (!sample.empty()) {
    const std::size_t end = std::min(sample.size() - 1, sample.find('\n'));
    const std::string_view line = without_blanks(sample.substr(0, end + 1));
    if (!line.empty() && line[0] != '#') return line;
    sample.remove_prefix(end + 1);
  }
  return {};
}

/// For a text that is no JSON, and whose name is not that of a .env file.
Format format_of_lines(std::string_view sample, std::string_view name) {
  if (name.ends_with(".yaml") || name.ends_with(".yml"))
    throw BadInput(std::string("YAML is not read. ") + kAdviceOnYaml);
  if (has_csv_header(sample)) return Format::kCsv;
  const std::string_view line = first_line_of(sample);
  const std::size_t equals = line.find('=');
  if (equals != line.npos && line.find_first_of(",|") < std::min(equals, line.find(": ")))
    throw BadInput("it may be CSV or NAME=VALUE lines; give --format csv or --format env");
  return Format::kEnv;
}

Format detect_format(TextInput& input, std::string_view name, SourceReport& report) {
  if (name.ends_with(".csv") || name.ends_with(".tsv")) return Format::kCsv;
  if (name.ends_with(".properties")) return Format::kProperties;
  const bool of_env = name.ends_with(".env");
  const bool of_lines = name.ends_with(".jsonl") || name.ends_with(".ndjson");
  const std::string_view sample = input.ahead(kSampleBytes).substr(0, kSampleBytes);
  TextInput text = TextInput::of(sample);
  JsonInput json(text, JsonInput::Syntax::kWithComments);
  const int start = json.peek();
  if (of_env && start != '{' && start != '[') return Format::kEnv;
  if (start == JsonInput::kEnd || (of_lines && start != '{')) return Format::kJsonLines;
  if (start == '[') {
    text.skip(1);
    if (of_env && json.peek() != '{') return Format::kEnv;
    if (std::isalpha(json.peek()) != 0 || name.ends_with(".ini") || name.ends_with(".toml"))
      throw BadInput(std::string("it begins with a [section]; ") + kAdviceOnIni);
    return format_of_list(json);
  }
  if (start != '{')
    return name.ends_with(".json") || name.ends_with(".jsonc") ? Format::kNestedJson
                                                               : format_of_lines(sample, name);
  const FirstObject first(json);
  if (first.is_etcd_pair()) return Format::kEtcd;
  const bool long_value = !first.whole && first.members.size() == 1 &&
                          first.members.begin()->first.starts_with("value");
  if (of_lines || first.has_key() || long_value) return Format::kJsonLines;
  if (first.is_etcd_dump()) return Format::kEtcd;
  if (first.is_scan()) return Format::kScan;
  if (first.is_count_of_scan())
    report.warnings.emplace_back(
        "it looks like the output of kvctl scan --count, which has none of the keys and is read as "
        "nested JSON. Scan without --count");
  if (first.is_refusal())
    report.warnings.emplace_back(
        "it looks like a node's answer to a request that has failed, and is read as nested JSON");
  if (first.is_etcd_v2_dump())
    report.warnings.emplace_back(
        "it looks like a dump of etcd v2, which is read as nested JSON and not as its keys. "
        "Make JSON lines of it with "
        R"(`jq -c '.. | objects | select(has("value")) | {key, value}'`)");
  return first.whole && json.peek() == '{' ? Format::kJsonLines : Format::kNestedJson;
}

SourceReport read_stream(const Descriptor& file, const std::string& name,
                         const SourceOptions& options, const RecordSink& sink) {
  const std::string shown = name == "-" ? "stdin" : in_quotes(name);
  std::uint64_t bytes = 0, bytes_at_last_key = 0;
  TextInput text([&](char* to, std::size_t size) {
    const std::size_t got = file.read_some(to, size, shown);
    bytes += got;
    if (bytes == 0) throw BadInput("it is empty, as after an export that has failed");
    if (bytes - bytes_at_last_key > kBytesWithoutKeyMax)
      throw BadInput("it goes on for more than " + format_bytes(kBytesWithoutKeyMax) +
                     " without a key");
    return got;
  });
  const auto count = [&](Record&& record) {
    bytes_at_last_key = bytes;
    sink(std::move(record));
  };
  return read_text(text, options.format, name, count, options.csv);
}

}  // namespace

std::optional<Format> format_named(std::string_view name) {
  if (name == "jsonc") return Format::kNestedJson;
  const auto* const found = std::find(kFormatNames.begin(), kFormatNames.end(), name);
  if (found == kFormatNames.end()) return std::nullopt;
  return static_cast<Format>(found - kFormatNames.begin());
}

std::string_view name_of(Format format) {
  return kFormatNames.at(static_cast<std::size_t>(format));
}

SourceReport read_text(TextInput& text, std::optional<Format> format, std::string_view name,
                       const RecordSink& sink, const CsvOptions& csv) {
  SourceReport report;
  report.format = format ? *format : detect_format(text, lower_case(name), report);
  report.has_lifetimes = report.format == Format::kJsonLines || report.format == Format::kScan ||
                         report.format == Format::kEtcd;
  switch (report.format) {
    case Format::kJsonLines:
      read_json_lines(text, sink);
      break;
    case Format::kNestedJson:
      read_nested_json(text, format.has_value(), sink, report);
      break;
    case Format::kEnv:
      read_env(text, sink, report);
      break;
    case Format::kProperties:
      read_properties(text, sink);
      break;
    case Format::kScan:
      read_scan(text, sink, report);
      break;
    case Format::kConsul:
      read_consul(text, sink, report);
      break;
    case Format::kEtcd:
      read_etcd(text, format.has_value(), sink, report);
      break;
    case Format::kCsv:
      read_csv(text, lower_case(name).ends_with(".tsv"), csv, sink, report);
      break;
    case Format::kTree:
      throw BadInput("--format dir needs a folder");
  }
  return report;
}

SourceReport read_source(const std::string& name, const SourceOptions& options,
                         const RecordSink& sink) {
  if (options.read_server) return options.read_server(sink);
  const Descriptor file(name == "-" ? ::dup(STDIN_FILENO)
                                    : ::open(name.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.is_open() && name.contains("://"))
    throw BadInput("a source is a file, a folder, - for stdin, or etcd://HOST:PORT");
  struct stat status {};
  if (!file.is_open() || ::fstat(file.number(), &status) != 0)
    throw_system_failure("cannot open " + in_quotes(name));
  if (S_ISDIR(status.st_mode) && name != "-") {
    if (options.format.value_or(Format::kTree) != Format::kTree)
      throw BadInput("it is a folder, whose files are stored as they are; leave out --format");
    SourceReport report{.format = Format::kTree};
    read_tree(name, options.symlinks, sink, report);
    return report;
  }
  return read_stream(file, name, options, sink);
}

}  // namespace cairn::tools::transfer
