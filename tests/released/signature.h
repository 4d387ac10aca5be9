// What the records of the released functions' types are written with.
#pragma once

#include <type_traits>

namespace cairn::signature {

template <class Signature>
using Function = Signature*;
template <class Class, class Signature>
using Method = Signature Class::*;

/// This also refuses a new overload, which would break `auto f = &function`.
template <class Released, class Present>
constexpr bool has_type(Present /*function*/) {
  return std::is_same_v<Released, Present>;
}

/// For a name that was released with overloads. The call compiles only if one has this type.
template <class Released>
constexpr bool has_overload(std::type_identity_t<Released> /*function*/) {
  return true;
}

}  // namespace cairn::signature
