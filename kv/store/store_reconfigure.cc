// Implements Store::reconfigure(), which changes options while the store runs. Only the options
// that are marked as `live` in kv/command/types/option_rows.cc can change.
#include <cstddef>
#include <type_traits>
#include <variant>

#include "cairn/kv/store.h"
#include "kv/command/types/option_table.h"
#include "kv/command/types/stopped.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {
namespace {

void copy_live_options(Options from, Options& to) {
  const OptionTable sources = option_table(from), targets = option_table(to);
  for (std::size_t i = 0; i < sources.rows().size(); ++i) {
    if (!sources.rows()[i].details.live) continue;
    const auto copy = [&target = targets.rows()[i].field]<class Field>(const Field& source) {
      if constexpr (std::is_pointer_v<Field>) *std::get<Field>(target) = *source;
    };
    std::visit(copy, sources.rows()[i].field);
  }
}

}  // namespace

Result<void> Store::reconfigure(const Options& wanted) {
  if (!impl_->owns_host())
    return Error(Errc::kForbidden, "only the program that runs a node may change its options");
  if (impl_->host->left_behind()) return forked_away();
  if (impl_->host->stopped()) return stopped_for_good("the store has stopped");
  Options next = options();
  copy_live_options(wanted, next);
  if (auto valid = StoreAccess::validate_with_files(next); !valid) return valid;
  impl_->host->reconfigure([next](Options& in_force) { copy_live_options(next, in_force); });
  return {};
}

}  // namespace cairn::kv
