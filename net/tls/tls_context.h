// The certificates and rules with which one end makes TLS connections. Each server, the peers and
// the clients get theirs from here, so that none of them checks less than the others (hazard A7).
// All functions may be called on any thread.
#pragma once

#include <atomic>
#include <boost/system/result.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "wal/port/mutex.h"

struct ssl_ctx_st;
struct ssl_session_st;
struct ssl_st;

namespace cairn::net {

/// Paths of PEM files.
struct TlsFiles {
  std::string cert{};  // this end's certificate, followed by its intermediates
  std::string key{};
  std::string ca{};  // the authorities that are trusted, and their revocation lists
};

/// The error of loading TLS files. It names the file and what is wrong with it, and never quotes
/// the file.
struct TlsLoadError {
  std::string message;
};
/// Boost calls this for value() of a result that holds the error.
[[noreturn]] void throw_exception_from_error(const TlsLoadError& error,
                                             const boost::source_location& where);

/// A certificate with this URI prefix and an id among its alternative names is for that node only.
inline constexpr std::string_view kNodeUriPrefix = "cairn://node/";
[[nodiscard]] inline std::string node_uri(std::uint64_t node) {
  return std::string(kNodeUriPrefix) + std::to_string(node);
}

enum class TlsRole {
  kPeer,    // accepts and dials; both ends must show a certificate of `ca`
  kServer,  // accepts; a client may show a certificate of `ca`
  kClient,  // dials; without `ca` it trusts the system's authorities, and `cert` is optional
};

struct TlsStatus {
  /// When the first of this end's own certificates, or of the authorities that it trusts, expires.
  std::optional<std::chrono::system_clock::time_point> expires{};
  std::uint64_t reloads = 0;
  /// Why the present files cannot be used, in which case the earlier files are still in force.
  std::string reload_error{};
  std::uint64_t full_handshakes = 0, resumed_handshakes = 0;
  std::map<std::string, std::uint64_t> failures{};  // by reason; see net/tls/tls_failures.h
  /// When the first revocation list runs out. Its authority's certificates are refused from then
  /// on.
  std::optional<std::chrono::system_clock::time_point> revocation_list_expires{};
  /// The file that `expires` comes from.
  std::string first_to_expire{};
  /// Why the other end would probably refuse our current certificate; empty if there is no reason.
  std::string flaw{};
  /// The connections accepted without TLS: all since the start, and those that are still open.
  std::uint64_t plain_connections = 0, open_plain_connections = 0;
  /// The authorities whose certificates are all refused, because only others have a revocation
  /// list.
  std::vector<std::string> authorities_without_list{};
  /// A copy of `failures` from when the current certificate files were loaded.
  std::map<std::string, std::uint64_t> failures_before_reload{};
};

class TlsContext {
 public:
  struct Settings {
    TlsRole role = TlsRole::kServer;
    TlsFiles files{};
    /// What a server says to a client that speaks plain HTTP to it.
    std::string answer_to_plain_http{};
    /// A server refuses clients that show no certificate.
    bool requires_certificate = false;
    /// This node's id (or 0) and the host name that peers dial (if known), to check its
    /// certificate.
    std::uint64_t node = 0;
    std::string host{};
    /// The certificate must come from an authority of this end's own CA file.
    bool signed_by_ca = false;
    /// For a rolling switch to or from TLS: `accepts_plain` also accepts plaintext connections, and
    /// `dials_plain` dials peers in plaintext.
    bool accepts_plain = false;
    bool dials_plain = false;
  };

  [[nodiscard]] static boost::system::result<std::shared_ptr<TlsContext>, TlsLoadError> load(
      Settings settings);

  /// Rereads the files, and uses them for new connections if they have changed and match each other
  /// (hazard A13). A new certificate that the other end would refuse is not used. Open connections
  /// are unaffected. Returns true if it tried to load them, and status() then has the outcome.
  bool reload();
  [[nodiscard]] TlsStatus status() const;
  /// Says whether this end's own certificate is valid for the host.
  [[nodiscard]] bool is_for_host(const std::string& host) const;
  [[nodiscard]] const Settings& settings() const { return settings_; }
  /// Counts a connection without TLS as open until the result is dropped.
  [[nodiscard]] std::shared_ptr<void> count_plain_connection();

 private:
  friend class TlsSession;
  explicit TlsContext(Settings settings) : settings_(std::move(settings)) {}
  /// Makes an OpenSSL connection, which tries to resume the last session with `address`, if one is
  /// given. The caller must keep `rules` for as long as the connection, since its handshake refers
  /// to them.
  [[nodiscard]] ssl_st* new_connection(const std::string& address,
                                       std::shared_ptr<ssl_ctx_st>& rules);
  void keep_ticket(const std::string& address, ssl_session_st* ticket);
  void count_handshake(bool resumed);
  void count_failure(const char* reason);
  /// Says whether one more connection may keep OpenSSL's buffers between records. Only a bounded
  /// number of a server's connections may.
  [[nodiscard]] bool lend_buffers();
  void return_buffers();

  const Settings settings_;
  mutable port::Mutex mutex_;
  std::shared_ptr<ssl_ctx_st> current_ CAIRN_GUARDED_BY(mutex_);
  std::string fingerprint_ CAIRN_GUARDED_BY(mutex_);  // digest of the files as they were last read
  /// When a future certificate becomes valid.
  std::chrono::system_clock::time_point read_again_at_ CAIRN_GUARDED_BY(mutex_);
  std::string own_digest_ CAIRN_GUARDED_BY(mutex_);  // SHA-256 of this end's current certificate
  const std::shared_ptr<std::atomic<std::uint64_t>> open_plain_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
  std::map<std::string, std::shared_ptr<ssl_session_st>> tickets_ CAIRN_GUARDED_BY(mutex_);
  TlsStatus status_ CAIRN_GUARDED_BY(mutex_);
  std::size_t buffers_lent_ CAIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace cairn::net
