// What the records of the released headers are written with.
#pragma once

#include <initializer_list>

namespace cairn::kv::released {

/// Stands for an argument of this type; it is never called.
template <class T>
T a();

template <class Enum>
constexpr bool counts_from(int number, std::initializer_list<Enum> enumerators) {
  for (const Enum enumerator : enumerators) {
    if (static_cast<int>(enumerator) != number++) return false;
  }
  return true;
}

}  // namespace cairn::kv::released
