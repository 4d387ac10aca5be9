#include "kv/node/replica/snapshot/low_disk_grace.h"

#include "kv/engine/storage/database.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

bool LowDiskGrace::is_over(bool disk_is_low, std::chrono::microseconds now, const LocalData& data) {
  constexpr std::uint64_t kHarmlessBytes = 1u << 20;
  if (!disk_is_low) begun_at_ = now;
  if (begun_at_) return now - *begun_at_ > std::chrono::minutes{1};
  const std::shared_ptr<Engine> engine = data.shared_engine();
  if (!engine) return false;
  const EngineMetrics metrics = engine->metrics();
  const std::uint64_t turnover = metrics.written_bytes + metrics.garbage.deleted_bytes +
                                 engine->database().table_bytes_written();
  if (!first_turnover_) first_turnover_ = turnover;
  if (turnover > *first_turnover_ + kHarmlessBytes) begun_at_ = now;
  return false;
}

}  // namespace cairn::kv
