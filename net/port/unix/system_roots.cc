#include "net/port/system_roots.h"

#include <openssl/ssl.h>

namespace cairn::port {

void trust_system_roots(SSL_CTX* context) {
  SSL_CTX_set_default_verify_paths(context);
}

}  // namespace cairn::port
