// The numbers and names here repeat those of message_types.cc. A test compares the results.
#include "http/etcd/wire/list_writer.h"

#include <protozero/varint.hpp>

#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::http::etcd::wire {
namespace {

constexpr int kRangeKvsField = 2;
constexpr int kWatchEventsField = 11;

std::size_t varint_size(std::uint64_t value) {
  return static_cast<std::size_t>(protozero::length_of_varint(value));
}

// Every field here has a number below 16, so its tag is one byte.
std::size_t delimited_size(std::size_t content) {
  return 1 + varint_size(content) + content;
}

std::size_t content_size(const KeyValueView& item) {
  std::size_t size = 0;
  for (const std::string_view bytes : {item.key, item.value})
    size += bytes.empty() ? 0 : delimited_size(bytes.size());
  for (const std::int64_t n : {item.create_revision, item.mod_revision, item.version, item.lease})
    size += n == 0 ? 0 : 1 + varint_size(static_cast<std::uint64_t>(n));
  return size;
}

/// Makes room for exactly `size` more bytes at the end of a string, and fills it.
class FieldFiller {
 public:
  FieldFiller(std::string& out, std::size_t size) {
    out.resize(out.size() + size);
    at_ = out.data() + out.size() - size;
  }

  void number(int field, std::int64_t value) {
    if (value == 0) return;
    *at_++ = static_cast<char>(field << 3);
    at_ += protozero::add_varint_to_buffer(at_, static_cast<std::uint64_t>(value));
  }

  void open(int field, std::size_t content) {
    *at_++ = static_cast<char>((field << 3) | 2);
    at_ += protozero::add_varint_to_buffer(at_, content);
  }

  void bytes(int field, std::string_view value) {
    if (value.empty()) return;
    open(field, value.size());
    at_ += value.copy(at_, value.size());
  }

  void key_value(int field, const KeyValueView& item, std::size_t content) {
    open(field, content);
    bytes(1, item.key);
    number(2, item.create_revision);
    number(3, item.mod_revision);
    number(4, item.version);
    bytes(5, item.value);
    number(6, item.lease);
  }

 private:
  char* at_;
};

void append_json_item(std::string& out, const KeyValueView& item) {
  out += '{';
  const auto open = [&](std::string_view name) {
    out.append(out.back() == '{' ? "\"" : ",\"").append(name).append("\":\"");
  };
  const auto bytes = [&](std::string_view name, std::string_view value) {
    if (value.empty()) return;
    open(name);
    append_base64(out, value);
    out += '"';
  };
  const auto number = [&](std::string_view name, std::int64_t value) {
    if (value == 0) return;
    open(name);
    append_signed(out, value);
    out += '"';
  };
  bytes("key", item.key);
  number("create_revision", item.create_revision);
  number("mod_revision", item.mod_revision);
  number("version", item.version);
  bytes("value", item.value);
  number("lease", item.lease);
  out += '}';
}

void append_json_event(std::string& out, EventType type, const KeyValueView& item,
                       const KeyValueView* previous) {
  out += type == EventType::kDelete ? R"({"type":"DELETE","kv":)" : R"({"kv":)";
  append_json_item(out, item);
  if (previous) {
    out += R"(,"prev_kv":)";
    append_json_item(out, *previous);
  }
  out += '}';
}

}  // namespace

void append_key_value(EncodedList& kvs, Format format, const KeyValueView& item) {
  ++kvs.count;
  if (format == Format::kJson) {
    if (kvs.count > 1) kvs.bytes += ',';
    return append_json_item(kvs.bytes, item);
  }
  const std::size_t content = content_size(item);
  FieldFiller(kvs.bytes, delimited_size(content)).key_value(kRangeKvsField, item, content);
}

void append_event(EncodedList& events, Format format, EventType type, const KeyValueView& item,
                  const KeyValueView* previous) {
  ++events.count;
  if (format == Format::kJson) {
    if (events.count > 1) events.bytes += ',';
    return append_json_event(events.bytes, type, item, previous);
  }
  const std::size_t item_size = content_size(item);
  const std::size_t previous_size = previous ? content_size(*previous) : 0;
  const std::size_t content = (type == EventType::kPut ? 0 : 2) + delimited_size(item_size) +
                              (previous ? delimited_size(previous_size) : 0);
  FieldFiller filler(events.bytes, delimited_size(content));
  filler.open(kWatchEventsField, content);
  filler.number(1, static_cast<std::int64_t>(type));
  filler.key_value(2, item, item_size);
  if (previous) filler.key_value(3, *previous, previous_size);
}

}  // namespace cairn::http::etcd::wire
