// OpenSSL's default paths are not used. They name a folder of the machine that built it, which any
// user of this one might create.
#include "net/port/system_roots.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

namespace cairn::port {

/// OpenSSL reads the system's store from version 3.2 on.
void trust_system_roots(SSL_CTX* context) {
  static_assert(OPENSSL_VERSION_PREREQ(3, 2), "On Windows, Cairn needs OpenSSL 3.2 or later");
  if (SSL_CTX_load_verify_store(context, "org.openssl.winstore:") != 1) ERR_clear_error();
}

}  // namespace cairn::port
