// kvd's settings for traces.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/tracing.h"
#include "kv/command/types/option_table.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools {

struct OtlpOptions {
  Endpoint collector{};  // Without a host, tracing is off.
  std::string path{};
  std::uint64_t queue_spans_max = 32'768;

  [[nodiscard]] std::string url() const {
    return collector.host.empty() ? std::string() : collector.url() + path;
  }
};

[[nodiscard]] std::vector<kv::OptionRow> tracing_rows(OtlpOptions& otlp,
                                                      kv::TracingOptions& tracing);

}  // namespace cairn::tools
