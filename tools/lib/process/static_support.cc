// Lets the statically linked programs run on any distribution. Only cmake/CairnStatic.cmake links
// this file, and it tells the linker which functions are wrapped.

#include <nss.h>
#include <unistd.h>

#include <cstddef>
#include <initializer_list>

namespace cairn::tools {
namespace {

/// The modules that /etc/nsswitch.conf names belong to the system's C library, and can crash ours.
[[gnu::constructor]] void use_built_in_name_services() {
  ::__nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "services"})
    ::__nss_configure_lookup(database, "files");
}

}  // namespace

int skip_malloc_trim(std::size_t pad) asm("__wrap_malloc_trim");
int skip_mallopt(int parameter, int value) asm("__wrap_mallopt");
const char* system_ca_file() asm("__wrap_X509_get_default_cert_file");

/// The real functions would bring glibc's allocator along, whose names collide with jemalloc's.
int skip_malloc_trim(std::size_t /*pad*/) {
  return 0;
}
int skip_mallopt(int /*parameter*/, int /*value*/) {
  return 0;
}

/// OpenSSL knows only the path of the distribution that built it. SSL_CERT_FILE still comes first.
const char* system_ca_file() {
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt",  // Debian, Arch, Alpine
                           "/etc/pki/tls/certs/ca-bundle.crt",    // Red Hat
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora
                           "/etc/ssl/ca-bundle.pem"})                            // SUSE
    if (::access(path, R_OK) == 0) return path;
  return "/etc/ssl/cert.pem";
}

}  // namespace cairn::tools
