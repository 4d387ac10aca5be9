// Makes the rows of a table of fields from pointers to members. Only message_types.cc needs this.
#pragma once

#include <type_traits>

#include "http/etcd/wire/message_type.h"

namespace cairn::http::etcd::wire {

/// How a member holds its values: one always, one or none, or a list.
template <class T>
struct Holder {
  using Value = T;
  static constexpr bool kRepeated = false;
  static const T* get(const T& member, std::size_t index) { return index == 0 ? &member : nullptr; }
  static T* add(T& member) { return &member; }
};

template <class T>
struct Holder<std::optional<T>> {
  using Value = T;
  static constexpr bool kRepeated = false;
  static const T* get(const std::optional<T>& member, std::size_t index) {
    return index == 0 && member ? &*member : nullptr;
  }
  static T* add(std::optional<T>& member) { return member ? &*member : &member.emplace(); }
};

template <class T>
struct Holder<std::vector<T>> {
  using Value = T;
  static constexpr bool kRepeated = true;
  static const T* get(const std::vector<T>& member, std::size_t index) {
    return index < member.size() ? &member[index] : nullptr;
  }
  static T* add(std::vector<T>& member) { return &member.emplace_back(); }
};

template <class Pointer>
struct MemberPointer;
template <class M, class T>
struct MemberPointer<T M::*> {
  using Message = M;
  using Type = T;
};

template <auto Pointer>
const auto& member_of(const void* message) {
  return static_cast<const typename MemberPointer<decltype(Pointer)>::Message*>(message)->*Pointer;
}

template <auto Pointer>
auto& member_of(void* message) {
  return static_cast<typename MemberPointer<decltype(Pointer)>::Message*>(message)->*Pointer;
}

template <class Value>
constexpr Field field_of_type(std::uint32_t number, std::string_view name) {
  Field row{.number = number, .name = name};
  if constexpr (std::is_same_v<Value, bool>) {
    row.kind = FieldKind::kBool;
  } else if constexpr (std::is_same_v<Value, std::uint32_t>) {
    row.kind = FieldKind::kUint32;
  } else if constexpr (std::is_same_v<Value, std::int64_t>) {
    row.kind = FieldKind::kInt64;
  } else if constexpr (std::is_same_v<Value, std::uint64_t>) {
    row.kind = FieldKind::kUint64;
  } else if constexpr (std::is_enum_v<Value>) {
    static_assert(sizeof(Value) == sizeof(std::int32_t));
    row.kind = FieldKind::kEnum;
  } else if constexpr (std::is_same_v<Value, std::string>) {
    row.kind = FieldKind::kBytes;
  } else {
    row.kind = FieldKind::kMessage;
    row.type = &Value::kType;
  }
  return row;
}

template <auto Pointer>
constexpr Field field(std::uint32_t number, std::string_view name,
                      std::span<const std::string_view> enum_names = {}) {
  using Held = Holder<typename MemberPointer<decltype(Pointer)>::Type>;
  Field row = field_of_type<typename Held::Value>(number, name);
  row.repeated = Held::kRepeated;
  row.names = enum_names;
  row.get = [](const void* message, std::size_t index) -> const void* {
    return Held::get(member_of<Pointer>(message), index);
  };
  row.add = [](void* message) -> void* { return Held::add(member_of<Pointer>(message)); };
  return row;
}

/// One alternative of a variant. Of several alternatives in the input, the last one wins.
template <auto Pointer, class Value>
constexpr Field one_of(std::uint32_t number, std::string_view name) {
  Field row = field_of_type<Value>(number, name);
  row.get = [](const void* message, std::size_t index) -> const void* {
    return index == 0 ? std::get_if<Value>(&member_of<Pointer>(message)) : nullptr;
  };
  row.add = [](void* message) -> void* {
    auto& variant = member_of<Pointer>(message);
    Value* const held = std::get_if<Value>(&variant);
    return held ? held : &variant.template emplace<Value>();
  };
  return row;
}

/// Marks a string as text. JSON has other strings in base64.
constexpr Field text(Field row) {
  row.kind = FieldKind::kText;
  return row;
}

template <auto Highest>
constexpr Field rounded(Field row) {
  row.highest = [](void* message) { return &member_of<Highest>(message); };
  return row;
}

template <auto Pointer>
constexpr Field with_encoded(Field row) {
  row.encoded = [](const void* message) { return &member_of<Pointer>(message); };
  return row;
}

}  // namespace cairn::http::etcd::wire
