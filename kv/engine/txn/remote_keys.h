// The keys of other partitions, as the entry that decides a transaction sees them. Their items come
// with the command, and stay as they are because they are locked there. What the transaction writes
// to them is set aside for its decision.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "kv/command/commit_command.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {

class RemoteKeys final : public TxnSource {
 public:
  /// `own` has the items of the deciding partition.
  RemoteKeys(const Decide& decide, Revision revision, TxnSource& own);

  boost::system::result<KeyStamps> stamps(std::string_view key) override;
  boost::system::result<std::optional<Item>> item(std::string_view key) override;
  boost::system::result<void> walk(const KeyRange& range, const Visitor& visit) override;
  [[nodiscard]] bool keeps_ttls() const override { return true; }

  /// Returns null for a key of the deciding partition.
  [[nodiscard]] const RemoteItem* find(std::string_view key) const;
  /// Says whether a walk has gone beyond what the participants had room to tell.
  [[nodiscard]] bool exhausted() const { return exhausted_; }
  [[nodiscard]] bool has_ended(const RemoteItem& of, LeaseId lease) const;

  void add_write(const RemoteItem& of, Operation write);
  /// Adds it to the outcomes that write below its prefix.
  void add_forfeit(const ForfeitedShare& share);
  [[nodiscard]] Decision take_decision() { return std::move(decision_); }

 private:
  const Gathered& gathered_;
  TxnSource& own_;
  Decision decision_;
  bool exhausted_ = false;
};

}  // namespace cairn::kv
