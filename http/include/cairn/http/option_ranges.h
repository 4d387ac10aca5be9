// The values that numeric fields of ServerOptions may have, for programs that want to know them
// ahead. The error of Server::start() states the range of any field.
#pragma once

#include "cairn/kv/option_ranges.h"

/// Each range is named after its field.
namespace cairn::http::option_ranges {

using kv::OptionRange;
using kv::option_ranges::kBytes, kv::option_ranges::kCount, kv::option_ranges::kMilliseconds;
using kv::option_ranges::kKiB, kv::option_ranges::kMiB, kv::option_ranges::kHour;

inline constexpr OptionRange kBodyBytesMax{kBytes, 1, 64 * kMiB};
inline constexpr OptionRange kHeadBytesMax{kBytes, 256, kMiB};
inline constexpr OptionRange kFieldsMax{kCount, 4, 1000};
inline constexpr OptionRange kTargetBytesMax{kBytes, 64, kMiB};
inline constexpr OptionRange kConnectionsMax{kCount, 1, 1'000'000};
inline constexpr OptionRange kPipelineMax{kCount, 1, 1024};
inline constexpr OptionRange kBufferBytesMax{kBytes, kMiB};
inline constexpr OptionRange kWriteBytesPerSecondMin{kBytes, kKiB};
inline constexpr OptionRange kListLimitMax{kCount, 1, 10'000};
inline constexpr OptionRange kIoThreads{kCount, 0, 64};
/// This one holds for every timeout.
inline constexpr OptionRange kTimeout{kMilliseconds, 10, 24 * kHour};

}  // namespace cairn::http::option_ranges
