// JSON from lists of fields (kv/command/requests/fields.h): the text of an answer, the reading of a
// body, and the schemas of both. A shape is a kv::FieldList, or a struct like one that shows a
// value in another way:
//
//   struct LivingLease : kv::FieldListOf<kv::Lease> {
//     static constexpr std::string_view kName = "LivingLease";
//     static void list(auto& f, auto& x) { f.json("ttl", x.ttl); }
//   };
//
// The shape of a body may have a `kHint` for members that it does not know, and a `check(json, x)`
// that runs after the last member.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "http/routing/router.h"
#include "http/text/json_reader.h"
#include "http/text/json_text.h"
#include "http/text/times.h"
#include "kv/command/requests/fields.h"

namespace cairn::http {

namespace style = kv::style;

template <class T>
concept JsonText = std::same_as<T, std::string> || std::same_as<T, std::string_view>;
template <class T>
concept JsonOptional = std::same_as<T, std::optional<typename T::value_type>>;
template <class T>
concept JsonList = std::same_as<T, std::vector<typename T::value_type>>;
/// An object whose members are numbers in quotes.
using JsonCounts = std::vector<std::pair<std::string, std::uint64_t>>;

/// Passes the fields that have a name to `Self::json()`.
template <class Self>
struct JsonVisitor {
  template <class T>
  void operator()(unsigned /*number*/, const T& /*field*/) {}
  template <class T>
  void operator()(unsigned /*number*/, std::string_view name, T& field, kv::FieldStyle how = {}) {
    static_cast<Self*>(this)->json(name, field, how);
  }
};

// --- answers -----------------------------------------------------------------------------------

class JsonWriter : public JsonVisitor<JsonWriter> {
 public:
  explicit JsonWriter(std::string& out) : out_(out) {}

  template <class Shape>
  void object(const typename Shape::Value& value) {
    out_ += '{';
    Shape::list(*this, value);
    out_ += '}';
  }

  template <class T>
  void json(std::string_view name, const T& value, kv::FieldStyle how = {}) {
    if (how.has(style::kLeftOut) || (how.has(style::kIfSet) && is_unset(value))) return;
    if constexpr (kv::HasFieldList<T>) {
      if (how.has(style::kInline)) return kv::FieldList<T>::list(*this, value);
    } else if constexpr (JsonOptional<T>) {
      if (value) return json(name, *value, how);
    }
    if (out_.empty() || out_.back() != '{') out_ += ',';
    if constexpr (JsonText<T>)
      if (how.has(style::kBytes)) return append_json_bytes(out_, name, value);
    out_.append(1, '"').append(name).append("\":");
    write(value, how);
  }

 private:
  template <class T>
  static bool is_unset(const T& value) {
    if constexpr (JsonText<T> || JsonList<T>)
      return value.empty();
    else if constexpr (std::integral<T> || std::derived_from<T, std::chrono::milliseconds>)
      return value == T{};
    else
      return false;
  }

  template <class T>
  void write(const T& value, kv::FieldStyle how) {
    if constexpr (std::same_as<T, bool>)
      out_ += value ? "true" : "false";
    else if constexpr (std::signed_integral<T>)
      append_signed(out_, value);
    else if constexpr (std::unsigned_integral<T>)
      write_number(value, how);
    else if constexpr (std::derived_from<T, std::chrono::milliseconds>)
      append_seconds(out_, value);
    else if constexpr (JsonText<T>)
      write_text(value, how);
    else if constexpr (JsonOptional<T>)
      value ? write(*value, how) : void(out_ += "null");
    else if constexpr (JsonList<T>)
      append_array(out_, value, [this](std::string&, const auto& one) { this->write(one, {}); });
    else
      object<kv::FieldList<T>>(value);
  }
  void write(std::chrono::microseconds time, kv::FieldStyle) { append_milliseconds(out_, time); }
  void write(kv::PartitionName name, kv::FieldStyle);
  void write(const JsonCounts& counts, kv::FieldStyle);
  void write_number(std::uint64_t number, kv::FieldStyle how);
  void write_text(std::string_view text, kv::FieldStyle how);

  std::string& out_;
};

/// Returns the whole body of an answer.
template <class Shape>
[[nodiscard]] std::string json_as(const typename Shape::Value& value) {
  std::string out;
  JsonWriter(out).object<Shape>(value);
  out += '\n';
  return out;
}

template <class T>
[[nodiscard]] std::string json_of(const T& value) {
  return json_as<kv::FieldList<T>>(value);
}

// --- bodies of requests ------------------------------------------------------------------------

/// Offers one member of a body to each field of a shape.
class BodyReader : public JsonVisitor<BodyReader> {
 public:
  template <class Shape>
  static void object(JsonReader& in, typename Shape::Value& value) {
    in.object([&](std::string_view name) {
      BodyReader member(in, name);
      Shape::list(member, value);
      if (member.taken_) return;
      if constexpr (requires { Shape::kHint; })
        in.unknown(name, Shape::kHint);
      else
        in.unknown(name, member.hint());
    });
    if constexpr (requires { Shape::check(in, value); }) Shape::check(in, value);
  }

  /// Returns true if it has read the field now.
  template <class T>
  bool json(std::string_view name, T& field, kv::FieldStyle how = {}) {
    if (taken_) return false;
    offered_.push_back(name);
    if constexpr (JsonText<T>) {
      if (how.has(style::kBytes) && !field.empty()) return false;  // It came in its other form.
      taken_ = how.has(style::kBytes) && name_ == std::string(name) + "_base64";
      if (taken_) field = in_.base64();
    }
    if (name == name_) read(field, how);
    return taken_ = taken_ || name == name_;
  }
  void complain(const char* what) { in_.complain(what); }

 private:
  BodyReader(JsonReader& in, std::string_view name) : in_(in), name_(name) {}

  template <class T>
  void read(T& field, kv::FieldStyle how) {
    if constexpr (std::unsigned_integral<T>)
      field = static_cast<T>(number(how, static_cast<T>(-1)));
    else if constexpr (JsonOptional<T>)
      read(field.emplace(), how);
    else if constexpr (JsonList<T>)
      in_.array([&] { read(field.emplace_back(), how); });
    else
      object<kv::FieldList<T>>(in_, field);
  }
  void read(bool& field, kv::FieldStyle) { field = in_.boolean(); }
  void read(std::int64_t& field, kv::FieldStyle) { field = in_.signed_number(); }
  void read(std::string& field, kv::FieldStyle how);
  void read(std::chrono::milliseconds& field, kv::FieldStyle how);
  void read(kv::Ttl& field, kv::FieldStyle) { field = in_.duration(); }
  std::uint64_t number(kv::FieldStyle how, std::uint64_t most);
  [[nodiscard]] std::string hint() const;

  JsonReader& in_;
  const std::string_view name_;
  std::vector<std::string_view> offered_;
  bool taken_ = false;
};

// --- schemas -----------------------------------------------------------------------------------

/// Adds a schema under its name, and returns a reference to it.
[[nodiscard]] std::string name_schema(Schemas& named, std::string_view name, std::string schema);

[[nodiscard]] inline std::string array_schema(const std::string& element) {
  return R"({"type":"array","items":)" + element + '}';
}

class SchemaWriter : public JsonVisitor<SchemaWriter> {
 public:
  /// Returns a reference to the shape's schema. A body may leave members out, may write numbers in
  /// quotes, and may have nothing else.
  template <class Shape>
  static std::string object(Schemas& named, bool of_body) {
    SchemaWriter writer(named, of_body);
    const typename Shape::Value example{};
    Shape::list(writer, example);
    return writer.finish(Shape::kName);
  }

  template <class T>
  bool json(std::string_view name, const T& value, kv::FieldStyle how = {}) {
    if (!how.has(style::kInline))
      add(name, schema(value, how, how.has(style::kOrNull)), how);
    else if constexpr (kv::HasFieldList<T>)
      kv::FieldList<T>::list(*this, value);
    return false;
  }
  void complain(const char* /*what*/) {}

 private:
  SchemaWriter(Schemas& named, bool of_body) : named_(named), of_body_(of_body) {}

  template <class T>
  std::string schema(const T& /*value*/, kv::FieldStyle how, bool or_null) {
    if constexpr (std::same_as<T, bool>)
      return typed("boolean", "", or_null);
    else if constexpr (std::integral<T>)
      return number(std::is_signed_v<T>, how, or_null);
    else if constexpr (JsonText<T>)
      return typed("string", how.has(style::kCursor) ? kBase64Url : "", or_null);
    else if constexpr (std::convertible_to<T, std::chrono::microseconds>)
      return duration(std::derived_from<T, std::chrono::milliseconds>);
    else if constexpr (std::same_as<T, kv::PartitionName>)
      return R"({"oneOf":[{"type":"integer","minimum":0},{"const":"metadata"}]})";
    else if constexpr (std::same_as<T, JsonCounts>)
      return typed("object", R"(,"additionalProperties":)" + number(false, style::kQuoted, false));
    else if constexpr (JsonOptional<T>)
      return schema(typename T::value_type{}, how, !of_body_);
    else if constexpr (JsonList<T>)
      return array_schema(schema(typename T::value_type{}, {}, false));
    else
      return or_null_if(or_null, object<kv::FieldList<T>>(named_, of_body_));
  }

  static constexpr const char* kBase64Url = R"(,"pattern":"^[A-Za-z0-9_-]*$")";
  [[nodiscard]] static std::string typed(std::string_view type, std::string_view rest,
                                         bool or_null = false);
  [[nodiscard]] static std::string or_null_if(bool or_null, const std::string& schema);
  [[nodiscard]] std::string number(bool is_signed, kv::FieldStyle how, bool or_null) const;
  [[nodiscard]] std::string duration(bool in_seconds) const;
  void add(std::string_view name, const std::string& schema, kv::FieldStyle how);
  [[nodiscard]] std::string finish(std::string_view name);

  Schemas& named_;
  const bool of_body_;
  std::string properties_, required_, choices_;  // Each member has a comma before it.
};

template <class Shape>
std::string schema_as(Schemas& named) {
  return SchemaWriter::object<Shape>(named, false);
}

template <class T>
std::string schema_of(Schemas& named) {
  return schema_as<kv::FieldList<T>>(named);
}

template <class Shape>
[[nodiscard]] RouteBody body_as(RouteBody::Kind kind = RouteBody::Kind::kJson) {
  return {kind, [](Schemas& named) { return SchemaWriter::object<Shape>(named, true); }};
}

template <class T>
[[nodiscard]] RouteBody body_of(RouteBody::Kind kind = RouteBody::Kind::kJson) {
  return body_as<kv::FieldList<T>>(kind);
}

}  // namespace cairn::http
