#include "kv/node/repair/state_rpc.h"

#include "kv/command/codec/plain_form.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kForm = 2;

}  // namespace

void plain_fields(auto& f, OfType<StateAsk> auto& x) {
  f(x.what, x.group, x.at_least, x.token, x.after, x.buckets, x.keys);
}
void plain_fields(auto& f, OfType<StateOpened> auto& x) {
  f(x.token, x.index);
  for (auto& bucket : x.buckets) f(bucket);
}
void plain_fields(auto& f, OfType<StateEntry> auto& x) {
  f(x.key, x.word, x.mod_revision);
}
void plain_fields(auto& f, OfType<StateView::Page> auto& x) {
  f(x.more, x.last_key, x.entries);
}
void plain_fields(auto& f, OfType<ItemRecord> auto& x) {
  f(x.key, x.record);
}

std::string encode_state_ask(const StateAsk& ask) {
  return to_plain_form(kForm, ask);
}

std::optional<StateAsk> decode_state_ask(std::string_view bytes) {
  std::uint8_t form = 0;
  StateAsk ask;
  if (!read_plain_form(bytes, form, ask) || form != kForm || ask.what < StateAsk::What::kOpen ||
      ask.what > StateAsk::What::kWhole || ask.keys.size() > kStateKeysMax)
    return std::nullopt;
  return ask;
}

std::string encode_state_opened(const StateOpened& opened) {
  return to_plain_form(opened);
}

std::optional<StateOpened> decode_state_opened(std::string_view bytes) {
  return from_plain_form<StateOpened>(bytes);
}

std::string encode_state_page(const StateView::Page& page) {
  return to_plain_form(page);
}

std::optional<StateView::Page> decode_state_page(std::string_view bytes) {
  StateView::Page page;
  if (!read_plain_form(bytes, page) || (page.more && page.last_key.empty())) return std::nullopt;
  for (std::size_t i = 1; i < page.entries.size(); ++i)
    if (page.entries[i].key <= page.entries[i - 1].key) return std::nullopt;
  if (page.more && !page.entries.empty() && page.entries.back().key > page.last_key)
    return std::nullopt;
  return page;
}

std::string encode_item_records(const std::vector<ItemRecord>& records) {
  return to_plain_form(records);
}

std::optional<std::vector<ItemRecord>> decode_item_records(std::string_view bytes) {
  return from_plain_form<std::vector<ItemRecord>>(bytes);
}

}  // namespace cairn::kv
