#include "kv/node/replica/read/folders.h"

#include <algorithm>

#include "kv/command/util/range.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kFoldedPartBytesMax = 256u << 10;
constexpr int kFoldedPartsPerStep = 16;
/// Reading on through a small folder is cheaper than a seek past it. These bound what is read so.
constexpr std::uint64_t kReadAheadItemsFirst = 16, kReadAheadItemsMax = 256;
constexpr std::size_t kReadAheadBytesMax = 16u << 10;

bool is_still_to_read(const EngineView::Range& rest, std::string_view key) {
  return key >= rest.start && (rest.end.empty() || key < rest.end);
}

}  // namespace

std::string_view folder_of(std::string_view key, std::size_t prefix_bytes,
                           std::string_view delimiter) {
  const std::size_t at = delimiter.empty() ? key.npos : key.find(delimiter, prefix_bytes);
  return key.substr(0, at == key.npos ? 0 : at + delimiter.size());
}

void skip_past(std::string_view key, std::string_view folder, EngineView::Range& rest) {
  if (rest.reverse)
    rest.end = folder.empty() ? key : folder;
  else
    rest.start = folder.empty() ? key_after(key) : prefix_end(folder);
  // No key follows a folder whose bytes are all 0xFF, and its prefix_end() is empty.
  const bool was_last = !rest.reverse && rest.start.empty();
  if (!folder.empty() && (was_last || !is_still_to_read(rest, rest.start)))
    rest.start = rest.end = key;
}

bool fold_into(const EngineView::Page& part, EngineView::Range& rest, EngineView::Page& page) {
  for (std::size_t i = 0; i < part.items.size(); ++i) {
    PackedItems::View item = part.items[i];
    if (!is_still_to_read(rest, item.key)) continue;
    page.more = page.count != 0 && (page.count == rest.limit || rest.bytes_max == 0);
    if (page.more) return true;
    const std::string_view folder = folder_of(item.key, rest.prefix_bytes, rest.delimiter);
    if (!folder.empty()) item = {.key = item.key, .value = ""};
    page.items.add(item);
    ++page.count;
    page.last_key = item.key;
    rest.bytes_max -= std::min(rest.bytes_max, item.key.size() + item.value.size());
    skip_past(item.key, folder, rest);
  }
  // The scan may have ended at a key that it does not show, whose folder must not be skipped.
  if (part.more && is_still_to_read(rest, part.last_key)) {
    page.last_key = part.last_key;
    skip_past(part.last_key, {}, rest);
  }
  page.more = part.more && is_still_to_read(rest, rest.start);
  return !page.more || rest.bytes_max == 0;
}

EngineView::Range next_part(const EngineView::Range& rest, const EngineView::Page& page,
                            std::uint64_t least) {
  std::size_t run_start = page.items.size();
  while (run_start > 0 &&
         folder_of(page.items[run_start - 1].key, rest.prefix_bytes, rest.delimiter).empty())
    --run_start;
  EngineView::Range part = rest;
  part.delimiter.clear();
  part.bytes_max = kFoldedPartBytesMax;
  part.limit =
      least + std::min<std::uint64_t>(page.items.size() - run_start, rest.limit - page.count);
  return part;
}

boost::system::result<bool> fold_step(const EngineView& view, raft::GroupId group,
                                      EngineView::Range& rest, EngineView::Page& page) {
  std::uint64_t ahead = kReadAheadItemsFirst;
  for (int parts = 0; parts < kFoldedPartsPerStep; ++parts) {
    EngineView::Range range = next_part(rest, page, ahead);
    const bool follows_folder = range.limit == ahead;
    if (follows_folder && ahead > 1) range.bytes_max = kReadAheadBytesMax;
    const auto part = view.scan(group, range);
    if (!part) return {boost::system::in_place_error, part.error()};
    const std::uint64_t before = page.count;
    if (fold_into(*part, rest, page)) return true;
    if (part->interrupted) break;
    const std::uint64_t gained = page.count - before, wanted = rest.limit - page.count;
    // After a folder that has filled a whole part, this step seeks from folder to folder.
    ahead = gained < 2
                ? 1
                : 1 + std::min({wanted * part->count / gained, 8 * gained, kReadAheadItemsMax});
  }
  return false;
}

}  // namespace cairn::kv
