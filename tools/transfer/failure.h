// The exception with which an export, an import or a synced folder gives up.
#pragma once

#include <cerrno>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <system_error>

namespace cairn::tools::transfer {

class Failure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// The source cannot be imported as it is. Nothing has been written.
class BadInput : public Failure {
 public:
  using Failure::Failure;
  BadInput(std::uint64_t line, const std::string& what)
      : Failure("line " + std::to_string(line) + ": " + what) {}
};

/// Throws a Failure that ends with the text of errno.
[[noreturn]] inline void throw_system_failure(const std::string& what) {
  throw Failure(what + ": " + std::generic_category().message(errno));
}

}  // namespace cairn::tools::transfer
