// The formats that are JSON: an export, a nested document, and the dumps of Consul and etcd.
#include <algorithm>
#include <initializer_list>
#include <utility>

#include "http/text/encodings.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"
#include "tools/transfer/json_input.h"

namespace cairn::tools::transfer {
namespace {

bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

/// Reads a null if one comes next.
bool takes_null(JsonInput& json) {
  return json.peek() == 'n' && json.any_value() == "null";
}

std::string base64_member(JsonInput& json, const std::string& name) {
  auto bytes = http::decode_padded_base64(json.string());
  if (!bytes) json.fail(in_quotes(name) + " is not base64");
  return std::move(*bytes);
}

/// The ttl of a leased key is what its lease had left.
std::uint64_t ttl_member(JsonInput& json) {
  const std::optional<std::uint64_t> milliseconds = parse_ttl(json.any_value());
  if (!milliseconds) json.fail(kTtlOfKey);
  return *milliseconds;
}

std::uint64_t lease_member(JsonInput& json) {
  const std::string text = json.any_value();
  // The ids of etcd are signed.
  const auto id = parse_number(std::string_view(text).substr(text.starts_with('-') ? 1 : 0));
  if (!id) json.fail("\"lease\" must be a whole number");
  return *id;
}

/// The members of one record, each of which may come once.
class RecordMembers {
 public:
  explicit RecordMembers(JsonInput& json) : record{.line = json.line()}, json_(json) {}

  void set_key(std::string key) {
    once(has_key_, "key");
    record.key = std::move(key);
  }
  void set_value(std::string value) {
    once(has_value_, "value");
    record.value = std::move(value);
  }
  void read_ttl() {
    once(has_ttl_, "ttl");
    record.ttl_ms = ttl_member(json_);
  }
  void skip_one_of(const std::string& name, std::initializer_list<std::string_view> names,
                   const char* otherwise) {
    if (!is_one_of(name, names)) json_.fail("unknown field " + in_quotes(name) + "; " + otherwise);
    json_.any_value();
  }
  [[nodiscard]] bool has_value() const { return has_value_; }
  void give_to(const RecordSink& sink) {
    if (!has_key_) throw BadInput(record.line, "the field \"key\" is missing");
    sink(std::move(record));
  }

  Record record;

 private:
  void once(bool& seen, const std::string& what) {
    if (std::exchange(seen, true)) json_.fail("the " + what + " is given twice");
  }

  JsonInput& json_;
  bool has_key_ = false, has_value_ = false, has_ttl_ = false;
};

constexpr const char* kMembersOfLine =
    "a line has key, value, ttl and lease. For nested JSON give --format json";

void read_export_members(JsonInput& json, RecordMembers& members,
                         const char* advice = kMembersOfLine) {
  bool value_is_null = false;
  json.object([&](const std::string& name) {
    if (takes_null(json)) {
      value_is_null = value_is_null || name == "value";
      return;
    }
    if (name == "key")
      members.set_key(json.string());
    else if (name == "value")
      members.set_value(json.any_value());
    else if (name == "key_base64")
      members.set_key(base64_member(json, name));
    else if (name == "value_base64")
      members.set_value(base64_member(json, name));
    else if (name == "ttl")
      members.read_ttl();
    else if (name == "lease")
      members.record.lease = lease_member(json);
    else
      members.skip_one_of(name, {"create_revision", "mod_revision", "version"}, advice);
  });
  if (value_is_null && !members.has_value()) members.set_value("null");
}

void read_list_of_pairs(JsonInput& json, bool may_look_encoded, const RecordSink& sink,
                        SourceReport& report) {
  report.has_lifetimes = true;
  bool all_are_base64 = true, any_is_padded = false;
  json.array([&] {
    RecordMembers members(json);
    read_export_members(json, members,
                        "an element has key, value, ttl and lease. Drop other fields with "
                        "`jq 'map({key, value})'`");
    if (!members.has_value()) throw BadInput(members.record.line, "the field \"value\" is missing");
    all_are_base64 = all_are_base64 && http::decode_padded_base64(members.record.value);
    any_is_padded = any_is_padded || members.record.value.ends_with('=');
    members.give_to(sink);
  });
  if (all_are_base64 && any_is_padded && !may_look_encoded)
    throw BadInput(
        "all values look like base64; give --format consul to decode them, or --format json to "
        "store them as they are");
}

void read_nested_members(JsonInput& json, const std::string& path, std::uint64_t line,
                         const RecordSink& sink) {
  bool empty = true;
  json.object([&](const std::string& name) {
    empty = false;
    const std::uint64_t member_line = json.line();
    if (path.size() + name.size() > kKeyBytesMax) json.fail("the key is longer than 4096 bytes");
    if (json.peek() == '{') return read_nested_members(json, path + name + '/', member_line, sink);
    sink({.key = path + name, .value = json.any_value(), .line = member_line});
  });
  if (empty && !path.empty())
    sink({.key = path.substr(0, path.size() - 1), .value = "{}", .line = line});
}

/// Returns false if a pair of etcd has no such member.
bool read_etcd_member(JsonInput& json, const std::string& name, RecordMembers& members) {
  if (name == "key")
    members.set_key(base64_member(json, name));
  else if (name == "value")
    members.set_value(base64_member(json, name));
  else if (name == "lease")
    members.record.lease = lease_member(json);
  else if (is_one_of(name, {"create_revision", "mod_revision", "version"}))
    json.any_value();
  else
    return false;
  return true;
}

class EtcdReader {
 public:
  EtcdReader(JsonInput& json, const RecordSink& sink) : json_(json), sink_(sink) {}

  /// Reads a pair, a dump with its pairs, or a list of them.
  void read() {
    if (json_.peek() == '[') return json_.array([this] { read(); });
    RecordMembers members(json_);
    bool is_pair = false;
    json_.object([&](const std::string& name) {
      if (takes_null(json_)) return;
      if (read_etcd_member(json_, name, members))
        is_pair = true;
      else
        read_dump_member(name);
    });
    if (!is_pair) return;
    ++pairs_;
    has_values_ = has_values_ || members.has_value();
    members.give_to(sink_);
  }

  [[nodiscard]] bool lacks_values() const { return pairs_ > 0 && !has_values_; }
  [[nodiscard]] bool is_incomplete() const { return more_ || count_ > pairs_; }

 private:
  void read_dump_member(const std::string& name) {
    if (name == "kvs") return json_.array([this] { read(); });
    if (!is_one_of(name, {"header", "more", "count"}))
      json_.fail("unknown field " + in_quotes(name) + "; etcdctl get -w json does not write it");
    const std::string value = json_.any_value();
    if (name == "more" && value == "true") more_ = true;
    if (name == "count") count_ += parse_number(value).value_or(0);
  }

  JsonInput& json_;
  const RecordSink& sink_;
  std::uint64_t pairs_ = 0, count_ = 0;
  bool has_values_ = false, more_ = false;
};

}  // namespace

void read_json_lines(TextInput& text, const RecordSink& sink) {
  JsonInput json(text);
  while (json.peek() != JsonInput::kEnd) {
    RecordMembers members(json);
    const std::uint64_t line = members.record.line;
    try {
      read_export_members(json, members);
    } catch (const BadInput& mistake) {
      // A line that lacks its end is noticed only in the next one.
      if (text.line() == line) throw;
      throw BadInput(line, std::string("the record that begins here fails in ") + mistake.what());
    }
    if (!members.has_value())
      throw BadInput(line, "the field \"value\" is missing. For nested JSON give --format json");
    members.give_to(sink);
  }
}

void read_nested_json(TextInput& text, bool may_look_encoded, const RecordSink& sink,
                      SourceReport& report) {
  JsonInput json(text, JsonInput::Syntax::kWithComments);
  if (json.peek() == '[')
    read_list_of_pairs(json, may_look_encoded, sink, report);
  else
    read_nested_members(json, "", 1, sink);
  json.expect_end();
}

void read_scan(TextInput& text, const RecordSink& sink, SourceReport& report) {
  JsonInput json(text);
  const auto read_item = [&] {
    RecordMembers members(json);
    read_export_members(json, members);
    if (!members.has_value()) json.fail("an item has no value; scan without --keys-only");
    members.give_to(sink);
  };
  json.object([&](const std::string& name) {
    if (takes_null(json)) return;
    if (name == "items") return json.array(read_item);
    if (!is_one_of(name, {"next", "revision", "filtered"}))
      json.fail("unknown field " + in_quotes(name) + "; for nested JSON give --format json");
    if (json.any_value() != "false" && name != "revision") report.incomplete = true;
  });
  json.expect_end();
  if (report.incomplete)
    report.warnings.emplace_back("a limit or missing rights have left keys out of this list");
}

void read_consul(TextInput& text, const RecordSink& sink, SourceReport& report) {
  JsonInput json(text);
  std::uint64_t with_flags = 0, with_session = 0;
  json.array([&] {
    RecordMembers members(json);
    json.object([&](const std::string& name) {
      if (takes_null(json)) return;
      // The names with capitals are those of its HTTP API.
      if (name == "key" || name == "Key")
        members.set_key(json.string());
      else if (name == "value" || name == "Value")
        members.set_value(base64_member(json, name));
      else if (name == "flags" || name == "Flags")
        with_flags += json.any_value() == "0" ? 0 : 1;
      else if (name == "Session")
        with_session += json.any_value().empty() ? 0 : 1;
      else
        members.skip_one_of(name,
                            {"namespace", "partition", "Namespace", "Partition", "LockIndex",
                             "CreateIndex", "ModifyIndex"},
                            "consul kv export does not write it");
    });
    members.give_to(sink);
  });
  json.expect_end();
  if (with_flags > 0)
    report.warnings.push_back("keys whose Consul flags are dropped, since Cairn has none: " +
                              std::to_string(with_flags));
  if (with_session > 0)
    report.warnings.push_back("keys that a Consul session has locked, and that become permanent: " +
                              std::to_string(with_session));
}

void read_etcd(TextInput& text, bool may_lack_values, const RecordSink& sink,
               SourceReport& report) {
  JsonInput json(text);
  EtcdReader reader(json, sink);
  do {
    reader.read();
  } while (json.peek() != JsonInput::kEnd);
  if (reader.lacks_values() && !may_lack_values)
    throw BadInput(
        "no key has a value, as after `etcdctl get --keys-only`; if all values really are empty, "
        "give --format etcd");
  report.incomplete = reader.is_incomplete();
  if (report.incomplete)
    report.warnings.emplace_back("etcd has more keys than this dump; run etcdctl without --limit");
}

}  // namespace cairn::tools::transfer
