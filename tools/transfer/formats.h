// The formats that an import reads. A reader gives its records to a sink, and throws BadInput at
// the first mistake.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/transfer/record.h"
#include "tools/transfer/text_input.h"

namespace cairn::tools::transfer {

enum class Format {
  kJsonLines,
  kNestedJson,
  kEnv,
  kConsul,
  kEtcd,
  kTree,
  kScan,
  kCsv,
  kProperties
};
enum class Symlinks { kRefuse, kSkip, kFollow };

/// Reads the names of --format.
[[nodiscard]] std::optional<Format> format_named(std::string_view name);
[[nodiscard]] std::string_view name_of(Format format);

/// What a reader has found besides records.
struct SourceReport {
  Format format = Format::kJsonLines;
  std::vector<std::string> warnings;
  bool incomplete = false;     // The source says that it lacks some keys.
  bool has_lifetimes = false;  // It can state a ttl or a lease, so a key without one is permanent.
};

/// How a table keeps a separator or a line end within a cell.
enum class Quoting {
  kCsv,   // the quotes of RFC 4180
  kNone,  // not at all, as in the output of sqlite3 -tabs and psql -A
  kCopy,  // the backslashes of PostgreSQL's COPY
};

/// What becomes of a last row with a key such as "Total".
enum class TotalRow { kSkip, kKeep };

struct CsvOptions {
  std::optional<Quoting> quoting{};  // none: kCsv, unless another fits as well and differs
  /// A title in the header, or a number from 1 for a table without a header. Empty: the usual.
  std::string key_column{}, value_column{};
  std::optional<TotalRow> total_row{};  // none: it is refused if it is the sum of the others
};

struct SourceOptions {
  std::optional<Format> format;  // none: as the content says
  Symlinks symlinks = Symlinks::kRefuse;
  std::function<SourceReport(const RecordSink&)> read_server{};  // if the source is a running etcd
  CsvOptions csv{};
};

/// Reads a server, a file, a folder, or stdin for "-". Every kind of source is chosen here.
[[nodiscard]] SourceReport read_source(const std::string& name, const SourceOptions& options,
                                       const RecordSink& sink);
/// `name` is that of the file, whose extension helps to tell the format if none is given.
[[nodiscard]] SourceReport read_text(TextInput& text, std::optional<Format> format,
                                     std::string_view name, const RecordSink& sink,
                                     const CsvOptions& csv = {});

/// The ends of the messages that refuse these formats.
inline constexpr const char* kAdviceOnYaml =
    "Convert YAML to JSON with `yq . FILE`; the yq that is written in Go needs -o=json";
inline constexpr const char* kAdviceOnIni =
    "INI and TOML are not read. Convert them to JSON with `jc --ini <FILE` or `tomlq . FILE`";

[[nodiscard]] std::string lower_case(std::string_view text);

void read_json_lines(TextInput& text, const RecordSink& sink);
/// Reads an object, or a list of objects that each have a key and a value. Unless its values
/// `may_look_encoded`, it refuses a list that could as well be Consul's.
void read_nested_json(TextInput& text, bool may_look_encoded, const RecordSink& sink,
                      SourceReport& report);
/// `has_tabs` names the separator for a text that has no header to show it.
void read_csv(TextInput& text, bool has_tabs, const CsvOptions& options, const RecordSink& sink,
              SourceReport& report);
/// Says whether the beginning of a text has a row that names the columns key and value.
[[nodiscard]] bool has_csv_header(std::string_view sample);
/// Reads the output of `kvctl scan --output json`, or of GET /v1/kv.
void read_scan(TextInput& text, const RecordSink& sink, SourceReport& report);
void read_env(TextInput& text, const RecordSink& sink, SourceReport& report);
void read_properties(TextInput& text, const RecordSink& sink);
void read_consul(TextInput& text, const RecordSink& sink, SourceReport& report);
/// It takes a dump, or its `kvs` as a list or as lines. With `may_lack_values` it also takes one in
/// which no key has a value.
void read_etcd(TextInput& text, bool may_lack_values, const RecordSink& sink, SourceReport& report);
void read_tree(const std::string& root, Symlinks symlinks, const RecordSink& sink,
               SourceReport& report);

}  // namespace cairn::tools::transfer
