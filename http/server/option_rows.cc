#include "http/server/option_rows.h"

#include "cairn/http/option_ranges.h"
#include "http/wire/host_policy.h"

namespace cairn::http {

std::vector<kv::OptionRow> option_rows(ServerOptions& options) {
  using namespace option_ranges;
  ServerOptions& o = options;
  const OptionRange within_list_limit{.min = 1, .max = o.list_limit_max};
  // clang-format off
  return {
    {"allowed_hosts", &o.allowed_hosts, {}, "allow-host",
     "names a request's Host may have, besides addresses, localhost and the members' names",
     {.argument = "NAME,...", .entry_fault = host_fault}},
    {"allowed_origins", &o.allowed_origins, {}, "allow-origin",
     "web origins whose pages may send requests",
     {.argument = "ORIGIN,...", .entry_fault = origin_fault}},
    {"head_timeout", &o.head_timeout, kTimeout, "head-timeout",
     "from a request's first byte to the end of its head"},
    {"request_timeout", &o.request_timeout, kTimeout, "request-timeout",
     "from a request's first byte to the end of its body"},
    {"idle_timeout", &o.idle_timeout, kTimeout, "idle-timeout",
     "between the requests of a connection"},
    {"watch_heartbeat", &o.watch_heartbeat, kTimeout, "watch-heartbeat",
     "between the comment lines of an idle watch"},
    {"connections_max", &o.connections_max, kConnectionsMax, "connections-max", "HTTP connections"},
    {"ui", kv::NegatedField{&o.ui}, {}, "no-ui", "do not serve the console at /ui/"},
    {"body_bytes_max", &o.body_bytes_max, kBodyBytesMax},
    {"head_bytes_max", &o.head_bytes_max, kHeadBytesMax},
    {"fields_max", &o.fields_max, kFieldsMax},
    {"target_bytes_max", &o.target_bytes_max, kTargetBytesMax},
    {"pipeline_max", &o.pipeline_max, kPipelineMax},
    {"buffer_bytes_max", &o.buffer_bytes_max, kBufferBytesMax},
    {"write_bytes_per_second_min", &o.write_bytes_per_second_min, kWriteBytesPerSecondMin},
    {"list_limit_max", &o.list_limit_max, kListLimitMax},
    {"list_limit_default", &o.list_limit_default, within_list_limit},
    {"remove_limit_default", &o.remove_limit_default, within_list_limit},
    {"txn_body_bytes_max", &o.txn_body_bytes_max, kBodyBytesMax},
    {"watchers_max", &o.watchers_max, kConnectionsMax},
    {"io_threads", &o.io_threads, kIoThreads},
    {"write_timeout", &o.write_timeout, kTimeout},
    {"linger_timeout", &o.linger_timeout, kTimeout},
    {"stop_timeout", &o.stop_timeout, kTimeout},
  };
  // clang-format on
}

}  // namespace cairn::http
