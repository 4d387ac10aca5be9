// The certificate authorities that this machine trusts.
#pragma once

#include <openssl/types.h>

namespace cairn::port {

/// Has the context trust them. If there are none, it refuses every server later.
void trust_system_roots(SSL_CTX* context);

}  // namespace cairn::port
