#include "wal/segment_check.h"

#include "wal/read_retries.h"
#include "wal/record_codec.h"

namespace cairn::wal {
namespace {

/// Of a segment in use: its check is known.
Result<SegmentHeader> read_header(const SegmentFile& segment, std::string* what) {
  char bytes[kSegmentHeaderBytes];
  const auto got = segment.file->read_at(0, bytes);
  if (!got && is_bad_place(got.error())) {
    *what = segment.path + " at 0: " + kBadPlaceText;
    return WalError::kCorrupt;
  }
  if (!got) return got.error();
  const auto header = decode_segment_header({bytes, *got});
  if (header && header->check == segment.seed) return *header;
  *what = segment.path + " at 0: bad segment header";
  return WalError::kCorrupt;
}

}  // namespace

Result<void> DurableCheck::begin(std::string* what) {
  if (next_) {
    const auto next = read_header(*next_, what);
    if (!next) return next.error();
    end_ = next->previous_end;
    next_.reset();
  }
  const auto header = read_header(*segment_, what);
  if (!header) return header.error();
  scan_.emplace(*segment_->file, *header, record_bytes_max_);
  at_ = scan_->begin();
  return {};
}

Result<std::uint64_t> DurableCheck::go_on(std::uint64_t bytes_max, std::string* what) {
  if (!scan_)
    if (auto begun = begin(what); !begun) return begun.error();
  const std::uint64_t before = at_.offset;
  ScanFault fault;
  if (auto sound = scan_->some(end_, bytes_max, &at_, &fault); !sound) {
    if (*fault.what != '\0')
      *what = segment_->path + " at " + std::to_string(fault.offset) + ": " + fault.what;
    return sound.error();
  }
  return at_.offset - before;
}

}  // namespace cairn::wal
