#include "kv/engine/core/metadata_table.h"

#include <algorithm>
#include <bit>
#include <new>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/common/huge_pages.h"
#include "kv/engine/storage/common/prefetch.h"

namespace cairn::kv {
namespace {

/// So many entries a trim() spares because they were used. Without a bound it could pass over a
/// gigabyte of them, on all members in the same moment.
constexpr int kSparedMax = 1024;
constexpr std::uint8_t kBatches = 32;

}  // namespace

MetadataTable::MetadataTable(std::size_t bytes_max, const HashKey& secret)
    : secret_(secret),
      size_max_(std::min<std::size_t>(bytes_max / sizeof(Place), kNone / 2)),
      evicted_(bytes_max / 4) {
  free_ = add_place();
}

/// The place that holds where the bucket begins.
MetadataTable::Place& MetadataTable::bucket_of(const Name& name) const {
  const Index mask = std::bit_ceil(places_) - 1;
  const Index bucket = static_cast<Index>(name.low) & mask;
  return at(bucket < places_ ? bucket : bucket & (mask >> 1));  // not yet there: its origin
}

void MetadataTable::fetch_bucket(const Name& name) const {
  fetch_memory(&bucket_of(name));
}

void MetadataTable::fetch_entries(std::span<const Name> names) const {
  constexpr int kDepths = 3;  // Few buckets hold more entries.
  const auto fetch = [this](Index index) {
    const Place* const place = index == kNone ? nullptr : &at(index);
    if (place != nullptr) fetch_memory(place);
    return place;
  };
  std::array<const Place*, 32> places{};
  while (!names.empty()) {
    const std::span some = names.first(std::min(names.size(), places.size()));
    names = names.subspan(some.size());
    for (std::size_t i = 0; i < some.size(); ++i) places[i] = fetch(bucket_of(some[i]).first);
    for (int depth = 1; depth < kDepths; ++depth)
      for (std::size_t i = 0; i < some.size(); ++i)
        if (places[i] != nullptr && places[i]->name != some[i]) places[i] = fetch(places[i]->next);
  }
}

MetadataTable::Index MetadataTable::find_place(const Name& name) const {
  Index place = bucket_of(name).first;
  while (place != kNone && at(place).name != name) place = at(place).next;
  return place;
}

MetadataTable::Entry* MetadataTable::find(const Name& name) {
  const Index place = find_place(name);
  if (place == kNone) return nullptr;
  at(place).used = 1;
  return &at(place);
}

MetadataTable::Entry& MetadataTable::add(const Name& name) {
  CAIRN_INVARIANT(find_place(name) == kNone, "the metadata table has one entry for a key");
  Index place = free_;
  if (place == kNone) {
    place = add_place();
  } else {
    free_ = at(place).next;
  }
  Place& added = at(place);
  static_cast<Entry&>(added) = {};
  added.name = name;
  added.batch = 0;
  added.used = 0;
  enter_bucket(place);
  ++size_;
  return added;
}

void MetadataTable::forget(const Name& name) {
  if (const Index place = find_place(name); place != kNone) evict(place);
}

void MetadataTable::trim() {
  batch_ = batch_ % (kBatches - 1) + 1;
  for (int spared = 0; size_ > size_max_; hand_ = (hand_ + 1) % places_) {
    Place& place = at(hand_);
    if (place.name == Name()) continue;
    if (place.used && spared < kSparedMax) {
      place.used = 0;
      ++spared;
    } else {
      evict(hand_);
    }
  }
}

/// One place more, and one bucket, which takes over its part of another one.
MetadataTable::Index MetadataTable::add_place() {
  const Index added = places_++;
  const std::size_t segment = segment_of(added);
  if (segments_[segment] == nullptr) make_segment(segment, std::max(kFirstSegment, added));
  Place& origin = at(added - std::bit_floor(added));
  new (&at(added)) Place;
  count_bytes();
  fetch_next_origins(added);
  Index moved = origin.first;
  origin.first = kNone;
  while (moved != kNone) {
    const Index next = at(moved).next;
    enter_bucket(moved);
    moved = next;
  }
  return added;
}

/// Buckets are split in order, but their entries lie anywhere. So each entry of a bucket is fetched
/// a few splits after the one that points to it.
void MetadataTable::fetch_next_origins(Index added) const {
  constexpr Index kDepths = 3, kSplitsPerDepth = 3;
  const Index origin = added - std::bit_floor(added);
  if (origin + kDepths * kSplitsPerDepth >= added) return;
  for (Index depth = 0; depth < kDepths; ++depth) {
    Index place = at(origin + (kDepths - depth) * kSplitsPerDepth).first;
    for (Index i = 0; i < depth && place != kNone; ++i) place = at(place).next;
    if (place != kNone) fetch_memory(&at(place));
  }
}

void MetadataTable::make_segment(std::size_t number, std::size_t places) {
  const std::size_t bytes = places * sizeof(Place);
  const bool large = bytes >= kHugePageBytes && places < size_max_;  // or few places get used
  // Each place is exactly one line of the processor's cache.
  std::size_t room = bytes + (large ? kHugePageBytes : sizeof(Place));
  memory_[number] = std::make_unique_for_overwrite<char[]>(room);
  void* begin = memory_[number].get();
  segments_[number] = static_cast<Place*>(large ? in_huge_pages(memory_[number].get(), bytes)
                                                : std::align(sizeof(Place), bytes, begin, room));
}

void MetadataTable::enter_bucket(Index place) {
  Place& bucket = bucket_of(at(place).name);
  at(place).next = bucket.first;
  bucket.first = place;
}

void MetadataTable::evict(Index place) {
  Place& gone = at(place);
  Place& bucket = bucket_of(gone.name);
  if (bucket.first == place) {
    bucket.first = gone.next;
  } else {
    Place* before = &at(bucket.first);
    while (before->next != place) before = &at(before->next);
    before->next = gone.next;
  }
  if (gone.present()) note_evicted(gone.name);
  gone.name = Name();
  gone.next = free_;
  free_ = place;
  --size_;
}

void MetadataTable::note_evicted(const Name& name) {
  const std::size_t bytes_before = evicted_.bytes();
  evicted_.add(name);
  if (evicted_.bytes() != bytes_before) count_bytes();
}

}  // namespace cairn::kv
