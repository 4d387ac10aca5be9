#include "kv/offline/backups/backup_evidence.h"

#include <algorithm>

#include "kv/backup/backup_map.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/offline/backups/backup_file.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kSummedFilesMax = 3;

/// Returns an item's term in a checksum that is the sum over all items. Updating one backup's sum
/// by the later changes must give the next backup's sum, if both are of one timeline. Such an
/// update subtracts the term of the replaced item, but a change does not carry the old value. So
/// the term covers only the key, the create revision and the version, which follow from the change.
std::uint64_t item_term(std::string_view key, Revision created, std::uint64_t version) {
  return version == 0 ? 0 : hash64(key, hash64(key, created) + version);
}

/// Returns what a change adds to the sum of item_term() over all items.
std::uint64_t item_difference(const ChangeView& change) {
  const std::uint64_t own = item_term(change.key, change.create_revision, change.version);
  if (change.removed) return 0 - own;
  return own - item_term(change.key, change.create_revision, change.version - 1);
}

}  // namespace

struct BackupEvidence::Items final : BackupVisitor {
  bool entry(std::uint32_t partition, std::string_view key, std::string_view value) override {
    map.note(partition, key, value);
    const auto space = static_cast<Space>(key.front());
    has_prepared |= space == Space::kPrepared;
    if (space != Space::kCurrent) return true;
    const std::optional<ItemMeta> item = parse_item_trailer(value);
    if (!item) return false;
    sum += item_term(key.substr(1), item->create_revision, item->version);
    if (item->mod_revision <= summary.newest) return true;
    summary.newest = item->mod_revision;
    summary.newest_digest = digest_of_change({.key = key.substr(1),
                                              .value = value.substr(0, item->value_size),
                                              .revision = item->mod_revision,
                                              .version = item->version});
    return true;
  }

  ItemSummary summary;
  std::uint64_t sum = 0;
  BackupMap map;
  bool has_prepared = false;
};

std::optional<std::uint64_t> BackupEvidence::sum_of(const ChangeFile& file, Revision after,
                                                    Revision upto) {
  if (upto <= after) return 0;
  // `sums_` caches the running sums of the changes' hashes for a few files. If it is full, evict
  // its smallest file. A large file may overlap many small ones, and would otherwise be read again
  // for each of them.
  if (sums_.size() == kSummedFilesMax && !sums_.contains(file.path))
    sums_.erase(std::ranges::min_element(sums_, {}, [](auto& one) { return one.second.size(); }));
  const bool is_new = !sums_.contains(file.path);
  auto& sums = sums_[file.path];
  if (is_new) {
    sums.emplace_back(0, 0);
    const auto add = [&sums](const SavedChange& saved) {
      sums.emplace_back(saved.change.revision, sums.back().second + digest_of_change(saved.change));
    };
    if (!read_change_file(files_, file.path, add)) sums.clear();
  }
  if (sums.empty()) return std::nullopt;
  const auto sum_upto = [&sums](Revision revision) {
    return std::prev(std::ranges::upper_bound(sums, std::pair(revision, ~std::uint64_t{0})))
        ->second;
  };
  return sum_upto(upto) - sum_upto(after);
}

HistoryMatch BackupEvidence::compare(const ChangeFile& earlier, const ChangeFile& later) {
  const ChangeHeader &old = earlier.header, &next = later.header;
  const bool have_digests = old.began != 0 && next.began != 0;
  // The later file's header says that its timeline has no files between the revisions `broke` and
  // `began`: that span is a hole, or the time before a cluster's first chain. An earlier file with
  // changes from that span is therefore of another timeline. There is one exception. A hole starts
  // at the last revision that the writer had recorded in the cluster's replicated status, and a
  // writer without a majority may have saved more than it could record. So for a file that ends
  // inside the hole, only the part up to its `recorded` revision counts.
  const bool may_end_in_hole = have_digests && next.broke != 0 && old.upto < next.began;
  if (next.began != 0 && next.began != old.began &&
      (may_end_in_hole ? old.recorded : old.upto) > next.broke &&
      (have_digests || (next.broke == 0 && old.after < next.began)))
    return HistoryMatch::kForeign;
  if (old.upto < next.after)
    return have_digests && old.digest_upto == next.digest_after ? HistoryMatch::kFollows
                                                                : HistoryMatch::kUnknown;
  const Revision from = have_digests ? next.after : std::max(old.after, next.after);
  const auto has = sum_of(later, from, old.upto);
  const auto needs = have_digests ? std::optional(old.digest_upto - next.digest_after)
                                  : sum_of(earlier, from, old.upto);
  if (!has || !needs) return HistoryMatch::kAgrees;
  if (*has != *needs) return HistoryMatch::kForeign;
  return have_digests || old.upto == next.after ? HistoryMatch::kFollows : HistoryMatch::kAgrees;
}

const BackupEvidence::ItemSummary& BackupEvidence::items_of(const FullBackup& backup) {
  const auto [known, is_new] = items_.try_emplace(backup.path);
  if (!is_new) return known->second;
  Items items;
  const Result<BackupFile> file = BackupFile::open(files_, backup.path);
  if (!file || !file->walk(items)) return known->second;
  items.summary.is_sound = true;
  if (backup.is_one_revision && !items.has_prepared && !items.map.has_foreign_items())
    items.summary.sum = items.sum;
  return known->second = items.summary;
}

bool BackupEvidence::lacks_newest(const BackupHistory& history, const ItemSummary& items) {
  const ChangeFile* const file = items.newest != 0 ? history.file_after(items.newest - 1) : nullptr;
  bool is_there = false;
  const auto look = [&](const SavedChange& saved) {
    if (saved.change.revision == items.newest)
      is_there |= digest_of_change(saved.change) == items.newest_digest;
  };
  return file != nullptr && read_change_file(files_, file->path, look) && !is_there;
}

HistoryMatch BackupEvidence::compare(const BackupHistory& history, const FullBackup& backup) {
  if (lacks_newest(history, items_of(backup))) return HistoryMatch::kForeign;
  return history.backups.empty() ? HistoryMatch::kUnknown
                                 : compare(history, history.backups.back(), backup);
}

HistoryMatch BackupEvidence::compare(const BackupHistory& history, const FullBackup& previous,
                                     const FullBackup& backup) {
  const ItemSummary& items = items_of(backup);
  const std::optional<std::uint64_t> before = items_of(previous).sum;
  if (!before || !items.sum) return HistoryMatch::kUnknown;
  std::uint64_t sum = *before;
  Revision reached = previous.revision;
  const auto add = [&](const SavedChange& saved) {
    if (saved.change.revision > reached && saved.change.revision <= backup.revision)
      sum += item_difference(saved.change);
  };
  for (const ChangeFile& file : history.chain(previous, backup.revision)) {
    if (!read_change_file(files_, file.path, add)) return HistoryMatch::kUnknown;
    reached = file.header.upto;
  }
  if (sum == *items.sum && items.newest <= reached) return HistoryMatch::kAgrees;
  return reached >= backup.revision ? HistoryMatch::kForeign : HistoryMatch::kUnknown;
}

bool BackupEvidence::reaches(const BackupHistory& history, Revision revision) {
  if (history.backups.empty() || !is_sound(history.backups.back())) return false;
  const std::vector<ChangeFile> chain = history.chain(history.backups.back(), revision);
  const auto can_be_read = [this](const ChangeFile& file) {
    return read_change_file(files_, file.path).has_value();
  };
  return !chain.empty() && chain.back().header.upto >= revision &&
         std::ranges::all_of(chain, can_be_read);
}

std::uint64_t BackupEvidence::digest_at(const BackupHistory& history, Revision revision) {
  const ChangeFile* file = history.file_after(revision);
  if (file == nullptr)
    for (const ChangeFile& one : history.changes)
      if (one.header.upto <= revision) file = &one;
  if (file == nullptr) return 0;
  const ChangeHeader& header = file->header;
  return (header.began != 0 ? header.digest_after : header.after) +
         sum_of(*file, header.after, revision).value_or(0);
}

Revision BackupEvidence::fork_of(const BackupHistory& one, const BackupHistory& other,
                                 Revision from) {
  if (digest_at(one, from) != digest_at(other, from)) return from;
  while (const ChangeFile* const own = one.file_after(from)) {
    const ChangeFile* const rival = other.file_after(from);
    const auto agree_upto = [&](Revision upto) {
      const auto sum = sum_of(*own, from, upto);
      return sum && sum == (rival != nullptr ? sum_of(*rival, from, upto) : 0);
    };
    Revision end = std::min(own->header.upto, rival != nullptr ? rival->header.upto : UINT64_MAX);
    if (agree_upto(end)) {
      from = end;
      continue;
    }
    while (from + 1 < end) {
      const Revision middle = from + (end - from) / 2;
      if (agree_upto(middle))
        from = middle;
      else
        end = middle;
    }
    return end;
  }
  return from;
}

}  // namespace cairn::kv
