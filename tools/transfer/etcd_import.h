// The parts of an import that are special where the source is a running etcd.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tools/transfer/formats.h"
#include "tools/transfer/plan.h"
#include "tools/transfer/session.h"
#include "tools/transfer/staging.h"

namespace cairn::tools::transfer {

struct EtcdAccess {
  std::vector<Endpoint> endpoints;
  std::string user, password;            // no user: it does not sign in
  std::chrono::milliseconds timeout{0};  // of one call, and of the retries of a call
  std::string prefix;                    // of the keys that are read
};

class EtcdImport {
 public:
  virtual ~EtcdImport() = default;

  /// Throws a Failure if follow() would read its own writes, and repeat each of them for ever.
  /// `written` is the prefix of all keys that the import writes.
  virtual void refuse_loop(const std::string& written) = 0;
  /// Gives all keys of one revision to the sink.
  [[nodiscard]] virtual SourceReport read(const RecordSink& sink) = 0;
  /// Call it between making and writing the plan. It makes sure that the cluster's revisions are
  /// above the source's. It also brings the leases over, and renews them until this object ends.
  virtual void prepare(Plan& plan) = 0;
  /// Applies the source's changes since read(). Once `should_stop` says so, it applies what is left
  /// and returns. `copy_again` must do read(), prepare() and the writing once more.
  virtual void follow(const std::function<void()>& copy_again, bool prunes,
                      const std::function<bool()>& should_stop) = 0;
  /// Call it last. It gives each lease its whole ttl, and fails if one has expired meanwhile.
  virtual void finish() = 0;
};

/// Throws a Failure that names the missing libraries if this build has no gRPC.
[[nodiscard]] std::unique_ptr<EtcdImport> open_etcd_import(EtcdAccess access, Session& session,
                                                           const StagingOptions& staging);

}  // namespace cairn::tools::transfer
