#include "tools/bench/workloads/survey.h"

#include <algorithm>

#include "tools/bench/workloads/keys.h"
#include "tools/bench/workloads/values.h"

namespace cairn::tools::bench {

Survey::Survey(const Work& work, std::uint64_t first)
    : start_(key_of(work, first)),
      stem_(start_.substr(0, start_.rfind('k'))),
      name_size_(start_.size()),
      value_size_(work.value_size),
      end_(work.mix->adds_keys() ? stem_ + "k9" : key_of(work, work.keys - 1)) {
  ++end_.back();
}

// etcd sends as many items as it is asked for, however large they are.
std::uint32_t Survey::limit() const {
  constexpr std::size_t kPageBytes = 2U << 20;
  constexpr std::size_t kItemsMax = 10'000;
  if (largest_item_ == 0) return 1;
  return static_cast<std::uint32_t>(
      std::clamp<std::size_t>(kPageBytes / largest_item_, 1, kItemsMax));
}

void Survey::see(std::string_view key, std::string_view value) {
  if (is_over() || key < start_) return;
  largest_item_ = std::max(largest_item_, key.size() + value.size());
  start_ = key;
  if (key.size() != name_size_ || !number_of_key(key, stem_)) {
    start_ += '\0';
    return;
  }
  if (key < end_ && !is_own_value(value, value_size_)) foreign_key_ = key;
  // A name may be as long as a key can be. This skips only longer keys, which are no names.
  ++start_.back();
}

}  // namespace cairn::tools::bench
