#include "kv/node/service/admission/guarded_view.h"

#include <optional>
#include <string_view>
#include <utility>

#include "kv/node/access/filters.h"
#include "kv/node/access/needs.h"
#include "kv/node/access/principal.h"
#include "wal/port/mutex.h"

namespace cairn::kv {
namespace {

class GuardedView final : public PartitionsView {
 public:
  GuardedView(std::shared_ptr<const PartitionsView> view, Credentials shown,
              std::shared_ptr<const PublishedPolicy> published)
      : view_(std::move(view)), shown_(std::move(shown)), published_(std::move(published)) {}

  Result<std::optional<Item>> get(std::string_view key) const override {
    const Result<PrincipalPtr> reader = admit({.kind = Intent::Kind::kGet, .key = key});
    if (!reader) return reader.error();
    return view_->get(key);
  }

  Result<ScanResult> scan(const ScanOptions& options) const override {
    const Result<PrincipalPtr> reader = admit({.kind = Intent::Kind::kScan, .scan = &options});
    if (!reader) return reader.error();
    if ((*reader)->unrestricted()) return view_->scan(options);
    Result<ScanResult> page;
    scan_readable(
        (*reader)->readable, ScanOptions(options),
        [this](ScanOptions&& part, Callback<ScanResult>&& done) { done(view_->scan(part)); },
        [&page](Result<ScanResult> result) { page = std::move(result); });
    return page;
  }

  std::size_t partitions() const override { return view_->partitions(); }

  Result<EngineView::Page> page(std::size_t partition, const ScanOptions& whole,
                                const EngineView::Range& part) const override {
    const Result<PrincipalPtr> reader = admit({.kind = Intent::Kind::kScan, .scan = &whole});
    if (!reader) return reader.error();
    Result<EngineView::Page> read = view_->page(partition, whole, part);
    if (!read || (*reader)->unrestricted()) return read;
    const PackedItems all = std::exchange(read->items, {});
    for (std::size_t i = 0; i < all.size(); ++i)
      if ((*reader)->readable.contains(all[i].key)) read->items.add(all[i]);
    return read;
  }

 private:
  using PrincipalPtr = std::shared_ptr<const Principal>;

  Result<PrincipalPtr> admit(const Intent& what) const {
    const PublishedPolicy::Moment now = published_->latest();
    const std::lock_guard lock(mutex_);
    if (!reader_ || reader_->auth_revision != now.policy->revision)
      reader_ = std::make_shared<Principal>(resolve_principal(*now.policy, shown_));
    if (reader_->unrestricted()) return reader_;
    if (auto refused = refuse_auth_status(reader_->status_at(now.now_ms))) return *refused;
    if (auto refused = refuse_needs(*reader_, what)) return *refused;
    return reader_;
  }

  const std::shared_ptr<const PartitionsView> view_;
  const Credentials shown_;
  const std::shared_ptr<const PublishedPolicy> published_;
  mutable port::Mutex mutex_;
  mutable PrincipalPtr reader_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<const PartitionsView> guarded_view(
    std::shared_ptr<const PartitionsView> view, Credentials shown,
    std::shared_ptr<const PublishedPolicy> published) {
  return std::make_shared<GuardedView>(std::move(view), std::move(shown), std::move(published));
}

}  // namespace cairn::kv
