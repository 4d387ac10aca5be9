// Answers the requests of <cairn/kv/quota.h>.
#pragma once

#include <string>

#include "cairn/kv/quota.h"
#include "kv/node/limits/quota_manager.h"
#include "kv/node/limits/quota_partitions.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class QuotaService {
 public:
  QuotaService(const QuotaPartitions& partitions, QuotaManager& manager)
      : partitions_(partitions), manager_(manager) {}

  void answer(const QuotaRequest& asked, Micros deadline, Callback<Quotas> done);

 private:
  void list(const std::string& prefix, Micros deadline, Callback<Quotas> done);
  void change(const QuotaCommand& command, Micros deadline, Callback<Quotas> done);

  const QuotaPartitions& partitions_;
  QuotaManager& manager_;
};

}  // namespace cairn::kv
