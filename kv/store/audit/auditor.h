// The RequestObserver that feeds the audit log. It decides which requests are logged, and which are
// refused while the log cannot be written.
#pragma once

#include <cstddef>
#include <string>

#include "cairn/kv/options.h"
#include "kv/command/requests/audit_record.h"
#include "kv/node/access/observer.h"
#include "kv/store/audit/audit_log.h"

namespace cairn::kv {

class Auditor final : public RequestObserver {
 public:
  Auditor(AuditLog& log, const Options& options);

  [[nodiscard]] Verdict before(const RequestInfo& request) override;
  [[nodiscard]] std::string obstacle() const override;
  [[nodiscard]] bool must_see_reads(Caller::Kind /*caller*/) const override {
    return log_.options().reads || log_.options().on_failure == AuditFailure::kRefuse;
  }

 private:
  void finish(AuditRecord& record, bool only_if_refused, const ResponseInfo& end);

  AuditLog& log_;
  const std::size_t acts_max_;
};

}  // namespace cairn::kv
