// What the header fields of a call say, in either protocol.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/secret.h"
#include "cairn/kv/tracing.h"
#include "http/etcd/wire/codec.h"
#include "http/etcd/wire/methods.h"
#include "http/etcd/wire/status.h"

namespace cairn::http::etcd {

inline constexpr wire::KnownError kUnknownMethod{
    wire::Code::kUnimplemented,
    "cairn: unknown method; users, roles and members are managed with kvctl"};

struct CallHead {
  wire::Format format = wire::Format::kProtobuf;
  const wire::MethodInfo* method = nullptr;  // null for a page, and if the call is refused
  std::string page{};                        // the path and the query of a GET
  wire::Status refusal{};
  kv::Secret token{};
  std::optional<std::chrono::milliseconds> timeout{};
  bool needs_leader = false;
  kv::TraceParent trace{};

  /// `name` is in lower case.
  void read_field(std::string_view name, std::string_view value);
};

}  // namespace cairn::http::etcd
