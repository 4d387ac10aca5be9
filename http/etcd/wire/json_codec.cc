#include <algorithm>
#include <utility>

#include "http/etcd/wire/codec.h"
#include "http/etcd/wire/json_number.h"
#include "http/etcd/wire/scalars.h"
#include "http/text/encodings.h"
#include "http/text/json_reader.h"
#include "http/text/json_text.h"

namespace cairn::http::etcd::wire {
namespace {

void append_json_value(std::string& out, const Field& row, const void* value) {
  const std::uint64_t number = is_scalar(row.kind) ? load_scalar(row.kind, value) : 0;
  switch (row.kind) {
    case FieldKind::kBool:
      out += number != 0 ? "true" : "false";
      return;
    case FieldKind::kUint32:
      return append_number(out, number);
    case FieldKind::kInt64:
      out += '"';
      append_signed(out, static_cast<std::int64_t>(number));
      out += '"';
      return;
    case FieldKind::kUint64:
      return append_number_string(out, number);
    case FieldKind::kEnum:
      if (number >= row.names.size()) return append_number(out, number);
      return append_json_string(out, row.names[number]);
    case FieldKind::kBytes:
      out += '"';
      append_base64(out, *static_cast<const std::string*>(value));
      out += '"';
      return;
    case FieldKind::kText:
      return append_json_string(out, *static_cast<const std::string*>(value));
    case FieldKind::kMessage:
      return encode_json(out, *row.type, value);
  }
}

void append_json_list(std::string& out, const Field& row, const void* message) {
  out += '[';
  std::size_t count = 0;
  for (; const void* const value = row.get(message, count); ++count) {
    if (count > 0) out += ',';
    append_json_value(out, row, value);
  }
  if (row.encoded && row.encoded(message)->count > 0) {
    if (count > 0) out += ',';
    out += row.encoded(message)->bytes;
  }
  out += ']';
}

/// Says whether `given` is the field's name, such as range_end, or its other form, rangeEnd.
bool names_field(std::string_view given, std::string_view name) {
  if (given == name) return true;
  for (std::size_t i = 0; i < name.size(); ++i) {
    const char wanted = name[i] == '_' ? static_cast<char>(name[++i] - 'a' + 'A') : name[i];
    if (!given.starts_with(wanted)) return false;
    given.remove_prefix(1);
  }
  return given.empty();
}

/// etcd skips the line breaks that base64(1) writes, and the spare bits of the last character.
std::optional<std::string> decode_as_etcd_does(std::string text) {
  std::erase_if(text, [](char c) { return c == '\n' || c == '\r'; });
  return decode_loose_base64(std::move(text));
}

class JsonDecoder {
 public:
  JsonDecoder(std::string_view text, const DecodeLimits& limits) : in_(text), left_(limits) {}

  void message(const MessageType& type, void* out) {
    if (!descend()) return;
    std::size_t members = 0;
    in_.object([&](std::string_view name) {
      // The reader compares each name with all before it.
      if (++members > kMembersMax) return over_limit("an object has too many fields");
      const auto row = std::ranges::find_if(
          type.fields, [&](const Field& each) { return names_field(name, each.name); });
      if (row == type.fields.end()) return skip();
      if (!row->repeated) return value(*row, out);
      list([&] { value(*row, out); });
    });
    ++left_.depth;
  }

  std::optional<DecodeError> finish() {
    auto complaint = in_.finish();
    if (!complaint) return std::nullopt;
    return DecodeError{std::move(*complaint), too_large_};
  }

 private:
  static constexpr std::size_t kMembersMax = 64;

  void over_limit(const char* what) {
    too_large_ = too_large_ || !in_.failed();
    in_.complain(what);
  }

  bool descend() {
    if (left_.depth == 0) {
      over_limit("messages are nested too deeply");
      return false;
    }
    --left_.depth;
    return true;
  }

  template <class Element>
  void list(Element element) {
    in_.array(
        [&] {
          if (left_.elements == 0) return over_limit("the message has too many elements");
          --left_.elements;
          element();
        },
        SIZE_MAX);
  }

  void skip() {
    if (in_.at('{')) return message(EmptyRequest::kType, nullptr);
    if (in_.at('[')) {
      if (!descend()) return;
      list([&] { skip(); });
      ++left_.depth;
    } else if (in_.at('"')) {
      in_.string();
    } else if (in_.at_number()) {
      if (in_.bare_number().empty()) in_.complain("expected a number");
    } else if (!in_.null()) {
      in_.boolean();
    }
  }

  void value(const Field& row, void* parent) {
    void* const out = row.add(parent);
    if (row.kind == FieldKind::kMessage) return message(*row.type, out);
    if (row.kind == FieldKind::kBool) {
      *static_cast<bool*>(out) = in_.boolean();
    } else if (!is_scalar(row.kind)) {
      *static_cast<std::string*>(out) = row.kind == FieldKind::kText ? in_.string() : bytes();
    } else {
      const std::string text = in_.at('"') ? in_.string() : std::string(in_.bare_number());
      const auto number = number_for(row, text, parent);
      if (!number || !store_scalar(row, out, *number)) in_.complain(expectation(row));
    }
  }

  /// Encoders that know nothing of base64 write bytes as a list of numbers, and etcd takes that.
  std::string bytes() {
    std::optional<std::string> decoded = std::string();
    const auto add_byte = [&] {
      const std::uint64_t byte = in_.number();
      byte <= UINT8_MAX ? decoded->push_back(static_cast<char>(byte))
                        : in_.complain("expected a byte");
    };
    if (in_.at('['))
      in_.array(add_byte, SIZE_MAX);
    else
      decoded = decode_as_etcd_does(in_.string());
    if (!decoded) in_.complain("expected base64");
    return std::move(decoded).value_or(std::string());
  }

  static std::optional<std::uint64_t> number_for(const Field& row, std::string_view text,
                                                 void* parent) {
    if (const auto name = std::ranges::find(row.names, text); name != row.names.end())
      return static_cast<std::uint64_t>(name - row.names.begin());
    const auto number = read_whole_number(text);
    if (!number) return std::nullopt;
    const bool is_signed = row.kind == FieldKind::kInt64;
    if (number->negative) {
      if (number->magnitude > (is_signed ? std::uint64_t{1} << 63 : 0)) return std::nullopt;
      return 0 - number->magnitude;
    }
    if (is_signed && number->magnitude > INT64_MAX) return std::nullopt;
    if (row.highest == nullptr || !number->has_exponent) return number->magnitude;
    const auto [lowest, highest] = all_that_round_to(number->magnitude);
    if (lowest != highest)
      *row.highest(parent) = static_cast<std::int64_t>(std::min<std::uint64_t>(highest, INT64_MAX));
    return lowest;
  }

  static std::string expectation(const Field& row) {
    if (row.kind != FieldKind::kEnum) return "expected a whole number that fits the field";
    std::string names;
    for (const std::string_view name : row.names) names.append(names.empty() ? "" : ", ") += name;
    return "expected one of " + names;
  }

  JsonReader in_;
  DecodeLimits left_;
  bool too_large_ = false;
};

constexpr std::string_view kJsonSpace = " \t\r\n";

}  // namespace

void encode_json(std::string& out, const MessageType& type, const void* message) {
  out += '{';
  const std::size_t start = out.size();
  for (const Field& row : type.fields) {
    const void* const first = row.get(message, 0);
    const bool has_encoded = row.encoded && row.encoded(message)->count > 0;
    if (!has_encoded && (!first || is_left_out(row, first))) continue;
    out.append(out.size() == start ? "\"" : ",\"").append(row.name).append("\":");
    if (row.repeated)
      append_json_list(out, row, message);
    else
      append_json_value(out, row, first);
  }
  out += '}';
}

std::optional<DecodeError> decode_json(std::string_view text, const MessageType& type,
                                       void* message, const DecodeLimits& limits) {
  if (text.find_first_not_of(kJsonSpace) == std::string_view::npos) return std::nullopt;
  JsonDecoder decoder(text, limits);
  decoder.message(type, message);
  return decoder.finish();
}

std::optional<std::size_t> first_json_message_size(std::string_view text) {
  std::size_t depth = 0;
  bool in_string = false;
  for (std::size_t i = text.find_first_not_of(kJsonSpace); i < text.size(); ++i) {
    const char c = text[i];
    if (in_string) {
      if (c == '\\') ++i;
      in_string = c != '"';
    } else if (c == '{') {
      ++depth;
    } else if (depth == 0 || (c == '}' && --depth == 0)) {
      return i + 1;  // What is not an object ends at once, so that decode() can refuse it.
    } else {
      in_string = c == '"';
    }
  }
  return std::nullopt;
}

}  // namespace cairn::http::etcd::wire
