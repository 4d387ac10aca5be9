#include "kv/engine/storage/common/file_fault.h"

#include "wal/read_retries.h"

namespace cairn::kv {

FileFault read_fault(std::uint64_t offset, const boost::system::error_code& why) {
  if (wal::is_bad_place(why)) return {offset, wal::kBadPlaceText};
  return {offset, "cannot be read: " + why.message(), true};
}

}  // namespace cairn::kv
