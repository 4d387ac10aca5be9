// What the two codecs know of a message. The tables are data, so each codec is compiled once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "http/etcd/wire/messages.h"

namespace cairn::http::etcd::wire {

enum class FieldKind { kBool, kUint32, kInt64, kUint64, kEnum, kBytes, kText, kMessage };

struct Field {
  std::uint32_t number = 0;
  std::string_view name;  // as in etcd's definition
  FieldKind kind = FieldKind::kBool;
  bool repeated = false;
  /// Returns the value at `index` (0 unless the field is repeated), or null if there is none.
  const void* (*get)(const void* message, std::size_t index) = nullptr;
  /// Returns the place for a decoded value. A list grows by one element.
  void* (*add)(void* message) = nullptr;
  const MessageType* type = nullptr;                             // of kMessage
  std::span<const std::string_view> names;                       // of kEnum, by number
  const EncodedList* (*encoded)(const void* message) = nullptr;  // further elements of a list
  /// Of a number that JSON may have rounded. The field gets the lowest value that can be meant, and
  /// this member the highest.
  std::int64_t* (*highest)(void* message) = nullptr;
};

struct MessageType {
  std::span<const Field> fields;
};

}  // namespace cairn::http::etcd::wire
