// Wraps the header of that name in Cap'n Proto 0.9. Its capnp/blob.h compares a C string with a
// StringPtr, and expects the compiler to swap the operands. The standard no longer allows that for
// a class with an operator!= of its own.
#pragma once

#include_next <kj/string.h>

namespace kj {

inline bool operator==(const char* left, const StringPtr& right) {
  return right.operator==(StringPtr(left));
}

}  // namespace kj
