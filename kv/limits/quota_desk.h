// Answers the requests of <cairn/kv/quota.h>.
#pragma once

#include <string>

#include "cairn/kv/quota.h"
#include "kv/limits/quota_keeper.h"
#include "kv/limits/quota_partitions.h"

namespace cairn::kv {

/// Only the home executor uses it.
class QuotaDesk {
 public:
  QuotaDesk(const QuotaPartitions& partitions, QuotaKeeper& keeper)
      : partitions_(partitions), keeper_(keeper) {}

  void answer(const QuotaRequest& asked, Micros deadline, Callback<Quotas> done);

 private:
  void list(const std::string& prefix, Micros deadline, Callback<Quotas> done);
  void change(const QuotaCommand& command, Micros deadline, Callback<Quotas> done);

  const QuotaPartitions& partitions_;
  QuotaKeeper& keeper_;
};

}  // namespace cairn::kv
