// The rows of ServerOptions in the table of options (kv/command/types/option_table.h).
#pragma once

#include <vector>

#include "cairn/http/server.h"
#include "kv/command/types/option_table.h"

namespace cairn::http {

[[nodiscard]] std::vector<kv::OptionRow> option_rows(ServerOptions& options);

}  // namespace cairn::http
