// A view of the engine with later changes laid over it, so that it shows its partitions at one
// revision. Any thread may read it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/engine/engine.h"

namespace cairn::kv {

/// A key's last change up to the CutView's revision.
struct LaterChange {
  std::optional<Item> item{};
  bool was_in_view = false;
};
using LaterChanges = std::map<std::string, LaterChange, std::less<>>;

/// Overlays `changes` on the view `below` for reads at `revision`. Reads at other revisions, and
/// usage queries, go straight to `below`.
class CutView final : public EngineView {
 public:
  CutView(std::shared_ptr<const EngineView> below, Revision revision,
          std::map<raft::GroupId, LaterChanges> changes)
      : below_(std::move(below)), revision_(revision), changes_(std::move(changes)) {}

  [[nodiscard]] boost::system::result<std::optional<Item>> get(raft::GroupId group,
                                                               std::string_view key) const override;
  [[nodiscard]] boost::system::result<Page> scan(raft::GroupId group,
                                                 const Range& range) const override;
  [[nodiscard]] Revision revision(raft::GroupId /*group*/) const override { return revision_; }

  [[nodiscard]] boost::system::result<std::optional<Item>> get_at(
      raft::GroupId group, std::string_view key, Revision revision) const override {
    return revision == revision_ ? get(group, key) : below_->get_at(group, key, revision);
  }
  [[nodiscard]] std::uint32_t epoch(raft::GroupId group) const override {
    return below_->epoch(group);
  }
  [[nodiscard]] raft::Index applied(raft::GroupId group) const override {
    return below_->applied(group);
  }
  [[nodiscard]] Revision oldest_revision(raft::GroupId group) const override {
    return below_->oldest_revision(group);
  }
  [[nodiscard]] boost::system::result<bool> usage_step(raft::GroupId group,
                                                       const UsageRequest& asked,
                                                       UsageProgress& so_far) const override {
    return below_->usage_step(group, asked, so_far);
  }
  [[nodiscard]] std::array<Buffer, 2> buffers() const override { return below_->buffers(); }

 private:
  const std::shared_ptr<const EngineView> below_;
  const Revision revision_;
  const std::map<raft::GroupId, LaterChanges> changes_;
};

}  // namespace cairn::kv
