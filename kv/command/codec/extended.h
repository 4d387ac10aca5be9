// The byte form of a command's fence, requirements, leases and ttls. They are in a struct that
// wraps the body, so that commands without them get no longer. Only command.cc uses this.
#pragma once

#include <cstddef>

#include "kv/command/codec/command.capnp.h"
#include "kv/command/codec/command.h"

namespace cairn::kv::wire {

[[nodiscard]] bool extensions_fit(const kv::Command& command);
/// Returns how many Cap'n Proto words write_extensions() needs.
[[nodiscard]] std::size_t extension_words(const kv::Command& command);
/// Writes the extensions, and returns the builder for the body that they wrap.
[[nodiscard]] Command::Body::Builder write_extensions(const kv::Command& command,
                                                      Extended::Builder out);
/// Reads the extensions into `command`, whose operations must have been read already.
[[nodiscard]] bool read_extensions(Extended::Reader in, kv::Command& command);

/// These functions measure, write and read Command::decide, which wraps extensions and body.
[[nodiscard]] std::size_t decide_words(const kv::Command& command);
[[nodiscard]] Command::Body::Builder write_decide(const kv::Command& command, Decide::Builder out);
[[nodiscard]] Command::Body::Reader read_decide(Decide::Reader in, kv::Command& command);

/// A step of a prefix delete is the body `removeRange` if it has bounds, and else `removePrefix`.
[[nodiscard]] std::size_t remove_prefix_words(const kv::Command& command);
void write_remove_prefix(const kv::Command& command, Command::Body::Builder body);
[[nodiscard]] bool read_remove_prefix(Command::Body::Reader body, kv::Command& command);

}  // namespace cairn::kv::wire
