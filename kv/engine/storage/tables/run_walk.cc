#include "kv/engine/storage/tables/run_walk.h"

#include <algorithm>

namespace cairn::kv {
namespace {

constexpr std::size_t kBlocksOfLongWalk = 64;

}  // namespace

bool RunWalk::holds(const leveldb::Status& status) {
  if (!status.ok() && shared_->status.ok()) shared_->status = status;
  return status.ok();
}

bool RunWalk::enter_table(std::size_t table) {
  if (table_ && table == at_.table) return true;
  block_.reset();
  ahead_.end = 0;
  at_.table = table;
  return holds(run_->tables[table]->open(&table_));
}

bool RunWalk::enter_block(std::size_t block, bool up) {
  if (block_ && block == at_.block) return true;
  at_.block = block;
  ++shared_->blocks;
  if (++walked_ % kBlocksOfLongWalk == 0)
    if (const auto& rest = run_->tables.front()->context().rest) rest();
  block_ = table_->cached(block);
  if (block_) {
    ++shared_->cached_blocks;
    return true;
  }
  const Caching caching = walked_ < kBlocksOfLongWalk ? Caching::kUsual : Caching::kLongWalk;
  return holds(table_->read(block, shared_->fills_cache ? caching : Caching::kNever,
                            up ? &ahead_ : nullptr, &block_));
}

bool RunWalk::repeats_key() const {
  if (at_.record > 0) return block_->repeats_key(at_.record);
  if (at_.block > 0) return table_->ends_with(at_.block - 1, block_->key(0));
  return at_.table > 0 && run_->tables[at_.table - 1]->last() == block_->key(0);
}

// --- upwards

bool RunWalk::seek(std::string_view sought) {
  walked_ = ahead_.misses = 0;
  const std::size_t table = run_->last_keys.lower_bound(sought);
  if (table == run_->tables.size() ||
      !std::max(sought, run_->tables[table]->first()).starts_with(shared_->prefix))
    return false;
  if (!enter_table(table) || !enter_block(table_->block_for(sought), true)) return false;
  begin_block_at(block_->lower_bound(sought));
  return (at_.record < end_ || enter_next_block()) && show_from_here();
}

void RunWalk::begin_block_at(std::size_t record) {
  at_.record = record;
  end_ = block_->size();
  while (end_ > record && !block_->key(end_ - 1).starts_with(shared_->prefix)) --end_;
  for (std::size_t i = record; i < std::min(end_, record + kFetchedAhead + 1); ++i) fetch_value(i);
  if (walked_ > 1 && at_.block + 1 < table_->blocks()) table_->prefetch(at_.block + 1);
}

bool RunWalk::enter_next_block() {
  if (end_ < block_->size()) return false;
  std::size_t block = at_.block + 1;
  if (block == table_->blocks()) {
    block = 0;
    if (at_.table + 1 == run_->tables.size() ||
        !run_->tables[at_.table + 1]->first().starts_with(shared_->prefix) ||
        !enter_table(at_.table + 1))
      return false;
  }
  if (!enter_block(block, true)) return false;
  begin_block_at(0);
  return end_ > 0;
}

bool RunWalk::show_from_here() {
  while (is_too_new())
    if (!step_up()) return false;
  show();
  return true;
}

bool RunWalk::next_slowly() {
  do {
    if (!step_up()) return false;
  } while (repeats_key());
  return show_from_here();
}

// --- downwards

bool RunWalk::seek_below(std::string_view bound) {
  walked_ = 0;
  const std::size_t table =
      bound.empty() ? run_->tables.size() : run_->last_keys.lower_bound(bound);
  if (table < run_->tables.size() && run_->tables[table]->first() < bound) {
    if (!enter_table(table) || !enter_block(table_->block_for(bound), false)) return false;
    at_.record = block_->lower_bound(bound);
  } else {
    if (table == 0 || !run_->tables[table - 1]->last().starts_with(shared_->prefix)) return false;
    if (!enter_table(table - 1) || !enter_block(table_->blocks() - 1, false)) return false;
    at_.record = block_->size();
  }
  return show_from_below();
}

bool RunWalk::step_down() {
  if (at_.record == 0) {
    const bool leaves_table = at_.block == 0;
    if (leaves_table && (at_.table == 0 || !enter_table(at_.table - 1))) return false;
    if (!enter_block((leaves_table ? table_->blocks() : at_.block) - 1, false)) return false;
    at_.record = block_->size();
  }
  return block_->key(--at_.record).starts_with(shared_->prefix);
}

/// The oldest version of a key comes first on this way, so the last one that is not too new counts.
bool RunWalk::show_from_below() {
  do {
    if (!step_down()) return false;
  } while (is_too_new());
  while (repeats_key()) {
    const Position seen = at_;
    if (!step_down()) return false;
    if (!is_too_new()) continue;
    if (!enter_table(seen.table) || !enter_block(seen.block, false)) return false;
    at_.record = seen.record;
    break;
  }
  show();
  return true;
}

bool RunWalk::prev() {
  while (repeats_key())
    if (!step_down()) return false;
  return show_from_below();
}

}  // namespace cairn::kv
