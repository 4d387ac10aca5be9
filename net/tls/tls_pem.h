// Certificates, keys and revocation lists as they are read from files. Private to net/tls.
#pragma once

#include <openssl/x509.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace cairn::net {

using WallTime = std::chrono::system_clock::time_point;
using Certificate = std::shared_ptr<X509>;
using RevocationList = std::shared_ptr<X509_CRL>;
using PrivateKey = std::shared_ptr<EVP_PKEY>;

[[nodiscard]] WallTime wall_time_of(const ASN1_TIME* time);
[[nodiscard]] WallTime end_of(const Certificate& certificate);
[[nodiscard]] bool has_expired(const Certificate& certificate);
/// Says whether `issuer` has the name and the key that signed `certificate`.
[[nodiscard]] bool has_signed(const Certificate& issuer, const Certificate& certificate);

/// A file in PEM form, or one certificate or key in DER form. Its bytes are wiped afterwards
/// because they may hold a key.
class PemFile {
 public:
  struct Contents {
    std::vector<Certificate> certificates{};
    std::vector<RevocationList> lists{};
    std::string error{};  // if a block is damaged, or there is no certificate
  };

  /// An empty path gives an empty file.
  explicit PemFile(std::string path);
  ~PemFile();
  PemFile(const PemFile&) = delete;
  PemFile& operator=(const PemFile&) = delete;

  [[nodiscard]] bool given() const { return !path_.empty(); }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// Returns why the file could not be read, or an empty string if there was no error.
  [[nodiscard]] const std::string& error() const { return error_; }
  [[nodiscard]] std::string says(const std::string& what) const { return path_ + " " + what; }
  /// Returns a digest that changes whenever the bytes or the error do.
  [[nodiscard]] std::string digest() const;

  [[nodiscard]] Contents contents() const;
  /// Returns null if there is no key, or if it needs a passphrase.
  [[nodiscard]] PrivateKey private_key() const;

 private:
  void read();
  [[nodiscard]] bool is_pem() const;
  [[nodiscard]] std::unique_ptr<BIO, int (*)(BIO*)> open() const;

  std::string path_, text_, error_;
};

}  // namespace cairn::net
