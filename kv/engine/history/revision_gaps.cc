#include "kv/engine/history/revision_gaps.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/groups.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kGapsForm = 1;
constexpr std::size_t kGapsMax = 16;
constexpr std::string_view kLocalGapsPrefix{"\0L", 2};

std::string local_gaps_key(raft::GroupId group) {
  std::string key(kLocalGapsPrefix);
  append_be(key, group);
  return key;
}

bool is_open_gap(const RevisionGap& gap) {
  return gap.until == 0;
}

}  // namespace

std::string encode_gaps(const RevisionGaps& gaps) {
  std::string out;
  append_le(out, kGapsForm);
  append_le(out, static_cast<std::uint8_t>(gaps.size()));
  for (const RevisionGap& gap : gaps)
    for (const Revision field : {gap.known, gap.resumed, gap.until}) append_le(out, field);
  return out;
}

std::optional<RevisionGaps> decode_gaps(std::string_view bytes) {
  ByteReader in(bytes);
  const auto form = in.le<std::uint8_t>();
  RevisionGaps gaps(in.le<std::uint8_t>());
  for (RevisionGap& gap : gaps)
    for (Revision* field : {&gap.known, &gap.resumed, &gap.until}) *field = in.le<Revision>();
  if (!in.done() || form != kGapsForm || gaps.size() > kGapsMax) return std::nullopt;
  return gaps;
}

RevisionGaps merge_gaps(RevisionGaps gaps, const RevisionGaps& more) {
  gaps.insert(gaps.end(), more.begin(), more.end());
  std::sort(gaps.begin(), gaps.end());
  gaps.erase(std::unique(gaps.begin(), gaps.end()), gaps.end());
  const RevisionGaps all = gaps;
  std::erase_if(gaps, [&all](const RevisionGap& gap) {
    return std::ranges::any_of(all, [&gap](const RevisionGap& wider) {
      return wider != gap && wider.resumed == wider.known && !is_open_gap(gap) &&
             wider.known <= gap.known && gap.until <= wider.until;
    });
  });
  while (gaps.size() > kGapsMax) {
    if (!is_open_gap(gaps[0]) && !is_open_gap(gaps[1]))
      gaps[1] = {gaps[0].known, gaps[0].known, std::max(gaps[0].until, gaps[1].until)};
    gaps.erase(gaps.begin());
  }
  return gaps;
}

EngineResult<RevisionGaps> read_shared_gaps(const Database& database, const Moment& moment,
                                            raft::GroupId group, std::uint64_t generation) {
  std::string bytes;
  const EngineResult<bool> found =
      database.get(space_prefix(group, generation, kGapSpace).append(kGapKey), &bytes, moment);
  if (!found) return found.error();
  if (!*found) return RevisionGaps();
  std::optional<RevisionGaps> gaps = decode_gaps(bytes);
  if (!gaps) return database.corrupt();
  return std::move(*gaps);
}

std::optional<Command> gap_task_of(const Database& database, const Group& group,
                                   const RevisionGaps& local) {
  Command command;
  command.kind = CommandKind::kEmpty;
  // An empty command closes an open gap, which in an idle partition would otherwise grow to cover
  // the new cluster's own revisions.
  if (std::any_of(local.begin(), local.end(), is_open_gap)) return command;
  const Group::Published& now = group.published;
  const bool has_history = now.history_window_ms > 0;
  if (now.level < kRevisionGapsLevel || (local.empty() && (has_history || !now.has_gaps)))
    return std::nullopt;
  const auto shared = read_shared_gaps(database, nullptr, group.id, now.generation);
  if (!shared) return std::nullopt;
  RevisionGaps wanted = merge_gaps(*shared, local);
  if (!has_history) {
    // Drop the gaps before the last change, where nothing can be read, so that backups can have a
    // lower level.
    const EngineResult<GroupRecord> record = read_group(database, nullptr, group.id);
    if (!record) return std::nullopt;
    std::erase_if(wanted, [&](const RevisionGap& gap) { return gap.until <= record->last_change; });
  }
  if (wanted == *shared) return std::nullopt;
  command.kind = CommandKind::kTable;
  command.level = kRevisionGapsLevel;
  command.table = static_cast<std::uint8_t>(kGapSpace);
  command.record = encode_gaps(wanted);
  return command;
}

EngineResult<void> LocalGaps::load(const Database& database) {
  Cursor cursor(database, std::string(kLocalGapsPrefix), nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    ByteReader key(cursor.key());
    const auto group = key.be<raft::GroupId>();
    std::optional<RevisionGaps> gaps = decode_gaps(cursor.value());
    if (!key.done() || !gaps) return database.corrupt();
    keep(group, std::move(*gaps));
  }
  return cursor.status();
}

EngineResult<void> LocalGaps::open(Database& database, raft::GroupId group,
                                   const RevisionGap& gap) {
  RevisionGaps gaps = merge_gaps(of(group), {gap});
  RecordBatch batch;
  batch.put(local_gaps_key(group), encode_gaps(gaps));
  if (auto done = database.write(batch, {}); !done) return done;
  keep(group, std::move(gaps));
  return {};
}

/// Writes the gap's end in the batch of the closing command, so a crash keeps both or neither.
void LocalGaps::close(raft::GroupId group, Revision last, Revision next, Changes& changes) {
  RevisionGaps gaps = of(group);
  bool closed = false;
  for (RevisionGap& gap : gaps) {
    if (!is_open_gap(gap) || std::max(last, next) <= gap.resumed) continue;
    gap.until = last > gap.resumed ? gap.resumed + 1 : next;
    closed = true;
  }
  if (!closed) return;
  changes.put(local_gaps_key(group), encode_gaps(gaps));
  keep(group, std::move(gaps));
}

void LocalGaps::keep(raft::GroupId group, RevisionGaps gaps) {
  const std::lock_guard lock(mutex_);
  gaps_[group] = std::move(gaps);
  any_ = true;
  any_open_ = std::any_of(gaps_.begin(), gaps_.end(), [](const auto& entry) {
    return std::any_of(entry.second.begin(), entry.second.end(), is_open_gap);
  });
}

RevisionGaps LocalGaps::of(raft::GroupId group) const {
  if (!any_) return {};
  const std::lock_guard lock(mutex_);
  const auto found = gaps_.find(group);
  return found == gaps_.end() ? RevisionGaps() : found->second;
}

bool LocalGaps::contain(raft::GroupId group, Revision revision, Revision last) const {
  if (!any_) return false;
  const std::lock_guard lock(mutex_);
  const auto found = gaps_.find(group);
  return found != gaps_.end() &&
         std::any_of(found->second.begin(), found->second.end(),
                     [&](const RevisionGap& gap) { return gap.contains(revision, last); });
}

}  // namespace cairn::kv
