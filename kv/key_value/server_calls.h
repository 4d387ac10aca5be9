// The calls of KeyValue for a server, whose protocol has its own way to allow an empty prefix. They
// take such a prefix as meant, and otherwise do what their namesakes do.
#pragma once

#include <string>

#include "cairn/kv/key_value.h"

namespace cairn::kv::calls {

void serve_remove_prefix(KeyValue& kv, std::string prefix, RemovePrefixOptions options,
                         Callback<RemovePrefixResult> done);
void serve_request(KeyValue& kv, Request request, Callback<Reply> done);

}  // namespace cairn::kv::calls
