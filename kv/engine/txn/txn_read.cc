#include "kv/engine/txn/txn_read.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "kv/command/codec/moved.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/util/range.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {
namespace {

class ViewedItems final : public TxnSource {
 public:
  ViewedItems(const EngineView& view, raft::GroupId group) : view_(view), group_(group) {}

  boost::system::result<KeyStamps> stamps(std::string_view key) override {
    const auto found = item(key);
    if (!found) return found.error();
    if (!*found) return KeyStamps();
    return KeyStamps{(*found)->create_revision, (*found)->mod_revision, (*found)->version};
  }

  boost::system::result<std::optional<Item>> item(std::string_view key) override {
    return view_.get(group_, key);
  }

  /// Pages start small and double, so a short walk reads little beyond its end.
  boost::system::result<void> walk(const KeyRange& range, bool reverse,
                                   const Visitor& visit) override {
    EngineView::Range next{.start = range.start,
                           .end = range.end,
                           .limit = kFirstPageItems,
                           .bytes_max = kPageBytes,
                           .whole = true};
    next.reverse = reverse;
    for (;; next.limit = std::min(2 * next.limit, kPageItemsMax)) {
      const auto page = view_.scan(group_, next);
      if (!page) return page.error();
      for (std::size_t i = 0; i < page->items.size(); ++i)
        if (!visit(page->items[i].item())) return {};
      if (!page->more) return {};
      (reverse ? next.end : next.start) = reverse ? page->last_key : key_after(page->last_key);
    }
  }

 private:
  static constexpr std::uint64_t kFirstPageItems = 16;
  static constexpr std::uint64_t kPageItemsMax = 1u << 20;
  static constexpr std::size_t kPageBytes = 4u << 20;

  const EngineView& view_;
  const raft::GroupId group_;
};

}  // namespace

Result<TxnResult> read_txn_at(const EngineView& view, raft::GroupId group, const TxnBody& txn) {
  const auto unread = [](const boost::system::error_code& error) {
    if (error == EngineError::kMoved) return keys_moved();
    return Error(Errc::kIo, "the engine could not read: " + error.message());
  };
  // Revision 0 may mean that the view cannot read its revision. A get then fails; once a get has
  // succeeded, the revision is known.
  if (view.revision(group) == 0)
    if (const auto probed = view.get(group, {}); !probed) return unread(probed.error());
  ViewedItems items(view, group);
  const auto planned = plan_txn(txn, view.revision(group), items);
  if (!planned) return unread(planned.error());
  return txn_result_of(planned->answer);
}

}  // namespace cairn::kv
