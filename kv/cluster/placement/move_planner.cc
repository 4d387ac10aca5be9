#include "kv/cluster/placement/move_planner.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

namespace cairn::kv {
namespace {

/// A length on the hash circle, in units of 2^16 positions so that the whole circle fits an int64.
using Width = std::int64_t;
constexpr unsigned kWidthShift = 16;
constexpr Width kCircleWidth = Width{1} << (64 - kWidthShift);
/// The smallest interval that a split may leave (a grain) is the ideal partition width divided by
/// this number. The minimum size bounds the number of intervals in the map.
constexpr std::uint32_t kGrainsInShare = 16;
static_assert(std::size_t{kGrainsInShare} * kPartitionsMax <= PartitionMap::kIntervalsMax);
/// Intervals are merged while the map has more than kGrainsInShare per partition plus this many.
constexpr std::size_t kSpareIntervals = 64;

/// Returns an interval's width. Both ends are rounded alike, so its parts add up to the whole.
Width width_of(const HashInterval& interval) {
  const auto steps = [](std::uint64_t at) { return static_cast<Width>(at >> kWidthShift); };
  return (interval.last == UINT64_MAX ? kCircleWidth : steps(interval.last + 1)) -
         steps(interval.first);
}

Width width_of(const HashRanges& ranges) {
  Width sum = 0;
  for (const HashInterval& interval : ranges) sum += width_of(interval);
  return sum;
}

class MovePlanner {
 public:
  MovePlanner(const PartitionMap& map, std::uint32_t count)
      : count_(count),
        equal_(kCircleWidth / count),
        grain_(equal_ / kGrainsInShare),
        tolerance_(2 * grain_ + 1),
        owned_(std::max(count, map.serving())),
        widths_(owned_.size()) {
    for (std::uint32_t p = 0; p < count; ++p) staying_.emplace(0, p);
    for (std::uint32_t p = 0; p < map.serving(); ++p)
      for (const HashInterval& interval : map.partitions()[p].intervals) add(p, interval);
  }

  /// Returns the next move, if any. A move between remaining partitions is smaller than the
  /// difference of their widths, so the sequence of moves terminates.
  [[nodiscard]] std::optional<Move> next() const {
    if (owned_.size() > count_) return emptying(static_cast<std::uint32_t>(owned_.size() - 1));
    const std::uint32_t from = staying_.rbegin()->second, to = staying_.begin()->second;
    if (std::max(-lack(from), lack(to)) <= tolerance_) return tidying();
    return part_of(from, to, std::min(-lack(from), lack(to)));
  }

  void apply(const Move& move) {
    for (const HashInterval& part : move.ranges) {
      const HashInterval whole = remove_at(part.first);
      if (whole.first < part.first) add(move.from, {whole.first, part.first - 1});
      if (part.last < whole.last) add(move.from, {part.last + 1, whole.last});
      add(move.to, part);
    }
    if (owned_.size() > count_ && owned_.back().empty()) owned_.pop_back();
  }

 private:
  struct Narrower {
    bool operator()(const HashInterval& a, const HashInterval& b) const {
      return a.last - a.first != b.last - b.first ? a.last - a.first < b.last - b.first
                                                  : a.first < b.first;
    }
  };
  struct Piece {
    HashInterval interval;
    std::uint32_t owner = 0;
  };

  [[nodiscard]] Width lack(std::uint32_t partition) const { return equal_ - widths_[partition]; }

  [[nodiscard]] std::uint32_t owner_at(std::uint64_t position) const {
    const auto at = pieces_.lower_bound(position);
    return at != pieces_.end() && at->second.interval.first <= position ? at->second.owner
                                                                        : kNoPartition;
  }

  /// Returns the owners of the positions just below and just above the interval.
  [[nodiscard]] std::array<std::uint32_t, 2> neighbours(const HashInterval& interval) const {
    return {interval.first == 0 ? kNoPartition : owner_at(interval.first - 1),
            interval.last == UINT64_MAX ? kNoPartition : owner_at(interval.last + 1)};
  }

  [[nodiscard]] bool touches(const HashInterval& interval, std::uint32_t partition) const {
    const auto [below, above] = neighbours(interval);
    return below == partition || above == partition;
  }

  /// Returns the next move that empties `from`. A neighbour with room is the preferred receiver,
  /// because the intervals then join.
  [[nodiscard]] Move emptying(std::uint32_t from) const {
    std::uint32_t to = staying_.begin()->second;
    for (const HashInterval& interval : owned_[from])
      for (const std::uint32_t neighbour : neighbours(interval))
        if (neighbour < count_ && lack(neighbour) >= grain_) to = neighbour;
    if (widths_[from] > lack(to) + grain_) return part_of(from, to, lack(to));
    return {from, to, joined({owned_[from].begin(), owned_[from].end()}, {})};
  }

  /// Returns a move of about `wanted` of the hash circle. It takes the intervals next to the
  /// receiver first, then the narrow intervals, and splits at most one.
  [[nodiscard]] Move part_of(std::uint32_t from, std::uint32_t to, Width wanted) const {
    HashRanges taken;
    Width left = std::max(wanted, grain_);
    for (const bool touching : {true, false}) {
      if (touching && owned_[to].empty()) continue;
      for (HashInterval interval : owned_[from]) {
        if (left <= grain_ / 2) break;
        if (touches(interval, to) != touching) continue;
        if (const Width cut = std::max(left, grain_); width_of(interval) > cut + grain_) {
          const std::uint64_t reach = (static_cast<std::uint64_t>(cut) << kWidthShift) - 1;
          if (neighbours(interval)[0] == to)
            interval.last = interval.first + reach;
          else
            interval.first = interval.last - reach;
        }
        if (width_of(interval) > left + grain_) break;
        left -= width_of(interval);
        taken.push_back(interval);
      }
    }
    return {from, to, joined(std::move(taken), {})};
  }

  /// Gives narrow intervals to a neighbour, as far as both partitions stay within the tolerance.
  [[nodiscard]] std::optional<Move> tidying() const {
    if (pieces_.size() <= std::size_t{kGrainsInShare} * count_ + kSpareIntervals)
      return std::nullopt;
    for (auto giver = staying_.rbegin(); giver != staying_.rend(); ++giver) {
      std::map<std::uint32_t, std::pair<Width, HashRanges>> offers;
      const std::uint32_t from = giver->second;
      for (const HashInterval& interval : owned_[from]) {
        const auto [below, above] = neighbours(interval);
        for (const std::uint32_t to : {below, above != below ? above : kNoPartition}) {
          if (to == kNoPartition) continue;
          auto& [width, ranges] = offers[to];
          if (width + width_of(interval) > tolerance_ + std::min(-lack(from), lack(to))) continue;
          width += width_of(interval);
          ranges.push_back(interval);
        }
      }
      Move best;
      for (const auto& [to, offer] : offers)
        if (offer.second.size() > best.ranges.size()) best = {from, to, joined(offer.second, {})};
      if (!best.ranges.empty()) return best;
    }
    return std::nullopt;
  }

  void add(std::uint32_t partition, HashInterval interval) {
    const auto [below, above] = neighbours(interval);
    if (below == partition) interval.first = remove_at(interval.first - 1).first;
    if (above == partition) interval.last = remove_at(interval.last + 1).last;
    pieces_[interval.last] = {interval, partition};
    owned_[partition].insert(interval);
    widen(partition, width_of(interval));
  }

  HashInterval remove_at(std::uint64_t position) {
    const Piece piece = pieces_.extract(pieces_.lower_bound(position)).mapped();
    owned_[piece.owner].erase(piece.interval);
    widen(piece.owner, -width_of(piece.interval));
    return piece.interval;
  }

  void widen(std::uint32_t partition, Width by) {
    staying_.erase({widths_[partition], partition});
    widths_[partition] += by;
    if (partition < count_) staying_.emplace(widths_[partition], partition);
  }

  const std::uint32_t count_;
  const Width equal_, grain_, tolerance_;
  std::vector<std::set<HashInterval, Narrower>> owned_;  // by partition
  std::vector<Width> widths_;                            // by partition
  std::set<std::pair<Width, std::uint32_t>> staying_;    // the first `count_` partitions, by width
  std::map<std::uint64_t, Piece> pieces_;                // by last position
};

}  // namespace

std::optional<Move> next_move(const PartitionMap& map, std::uint32_t count) {
  return MovePlanner(map, count).next();
}

std::vector<Move> all_moves(const PartitionMap& map, std::uint32_t count) {
  std::vector<Move> moves;
  MovePlanner planner(map, count);
  while (std::optional<Move> move = planner.next()) {
    planner.apply(*move);
    moves.push_back(std::move(*move));
  }
  return moves;
}

std::uint64_t surplus_of(const PartitionMap& map, std::uint32_t count) {
  Width surplus = 0;
  for (std::uint32_t p = 0; p < map.serving(); ++p) {
    const Width due = p < count ? kCircleWidth / count : 0;
    surplus += std::max<Width>(width_of(map.partitions()[p].intervals) - due, 0);
  }
  return static_cast<std::uint64_t>(surplus);
}

}  // namespace cairn::kv
