// The OpenAPI 3.1 document of the table of routes.
#pragma once

#include <string>

namespace cairn::http {

/// It is made at the first call, and is the same on every server. docs/openapi.json is a copy.
[[nodiscard]] const std::string& openapi_document();

}  // namespace cairn::http
