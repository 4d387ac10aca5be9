// The byte form of a command's fence, requirements, leases and ttls. They are in a struct that
// wraps the body, so that commands without them get no longer. Only command.cc uses this.
#pragma once

#include <cstddef>

#include "kv/command/command.capnp.h"
#include "kv/command/command.h"

namespace cairn::kv::wire {

[[nodiscard]] bool extensions_fit(const kv::Command& command);
/// Returns the words that write_extensions() takes.
[[nodiscard]] std::size_t extension_words(const kv::Command& command);
/// Returns the place for the body.
[[nodiscard]] Command::Body::Builder write_extensions(const kv::Command& command,
                                                      Extended::Builder out);
/// The command's operations must have been read already.
[[nodiscard]] bool read_extensions(Extended::Reader in, kv::Command& command);

/// These do the same for Command::decide, which wraps the extensions and the body.
[[nodiscard]] std::size_t decide_words(const kv::Command& command);
[[nodiscard]] Command::Body::Builder write_decide(const kv::Command& command, Decide::Builder out);
[[nodiscard]] Command::Body::Reader read_decide(Decide::Reader in, kv::Command& command);

/// A step of a prefix delete is the body `removeRange` if it has bounds, and else `removePrefix`.
[[nodiscard]] std::size_t remove_prefix_words(const kv::Command& command);
void write_remove_prefix(const kv::Command& command, Command::Body::Builder body);
[[nodiscard]] bool read_remove_prefix(Command::Body::Reader body, kv::Command& command);

}  // namespace cairn::kv::wire
