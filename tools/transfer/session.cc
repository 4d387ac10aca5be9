#include "tools/transfer/session.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "tools/lib/text/json_view.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::size_t kPageItemsMax = 10'000;
/// Two encoded bounds of this length fit into a target of 16 KiB beside a cursor of 11 KiB.
constexpr std::size_t kListBoundBytesMax = 512;

StoredItem stored_item(const boost::json::value& value) {
  const auto* const members = value.if_object();
  auto key = members != nullptr ? json_bytes(*members, "key") : std::nullopt;
  if (!key) throw Failure("a node has sent an item without a key");
  StoredItem item;
  item.key = std::move(*key);
  item.value = json_bytes(*members, "value").value_or("");
  item.ttl_ms = milliseconds_of(*members, "ttl");
  if (members->contains("lease")) item.lease = json_number(*members, "lease");
  const auto* const revision = members->if_contains("mod_revision");
  if (revision != nullptr && revision->is_int64())
    item.revision = static_cast<std::uint64_t>(revision->get_int64());
  return item;
}

}  // namespace

std::string RequestFailure::code() const {
  return answer.kind == Answer::Kind::kResponse ? parse_problem(answer.response).code : "";
}

std::string Session::send(HttpRequest request) {
  if (options_.explain) request.target += !request.target.contains('?') ? "?explain" : "&explain";
  Answer answer = client_.send(request);
  const bool answered = answer.kind == Answer::Kind::kResponse;
  if (answered && options_.explain) options_.explain(answer.response);
  if (!answered || answer.response.status >= 400) throw RequestFailure(std::move(answer), "");
  return std::move(answer.response.body);
}

boost::json::object Session::get(const std::string& target) {
  return json_object(send({"GET", target, {}, ""}));
}

const kv::PartitionMap& Session::partition_map() {
  if (partition_map_.size() != 0) return partition_map_;
  const boost::json::object cluster = get("/v1/cluster");
  std::vector<kv::PartitionMap::Partition> told;
  for (const auto& partition : json_array(cluster, "partitions")) {
    told.push_back({.group = static_cast<std::uint32_t>(told.size() + 1)});
    if (!partition.is_object()) continue;
    for (const auto& value : json_array(partition.get_object(), "intervals"))
      if (const auto* one = value.if_object())
        told.back().intervals.push_back({json_number(*one, "first"), json_number(*one, "last")});
  }
  // The map only groups the writes, so a wrong one does no harm.
  const auto count = std::max(static_cast<std::uint32_t>(told.size()), 1U);
  const auto map = kv::PartitionMap::make(kv::PartitionMap::kFoundingEpoch, {}, std::move(told));
  return partition_map_ = map ? *map : kv::PartitionMap::founding(count, {});
}

bool Session::keeps_ttls() {
  return json_number(get("/v1/node"), "feature_level") >= 11;
}

std::uint64_t Session::ttls_unknown_until() {
  return json_number(get("/v1/history"), "ttls_unknown_until");
}

std::uint64_t milliseconds_of(const boost::json::object& object, const char* name) {
  if (!object.contains(name)) return 0;
  const double seconds = std::strtod(json_text(object, name).c_str(), nullptr);
  return static_cast<std::uint64_t>(std::max(std::llround(seconds * 1000), 1LL));
}

std::string end_of_prefix(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

std::vector<std::string> readable_prefixes(const boost::json::object& caller) {
  std::vector<std::string> prefixes;
  for (const auto& role : json_array(caller, "roles")) {
    if (!role.is_object()) continue;
    for (const auto& value : json_array(role.get_object(), "grants")) {
      const auto* const grant = value.if_object();
      if (grant == nullptr) continue;
      for (const auto& right : json_array(*grant, "rights"))
        if (right.is_string() && right.get_string() == "read")
          prefixes.push_back(json_bytes(*grant, "prefix").value_or(""));
    }
  }
  return prefixes;
}

bool has_any_prefix(const std::string& key, const std::vector<std::string>& prefixes) {
  return std::ranges::any_of(prefixes,
                             [&key](const std::string& prefix) { return key.starts_with(prefix); });
}

StoredItem* Listing::peek() {
  while (needs_page()) fetch();
  return at_ < page_.size() ? &page_[at_] : nullptr;
}

void Listing::fetch() {
  page_.clear();
  at_ = 0;
  const std::string target = "/v1/kv?" + query_ + "&limit=" + std::to_string(limit_) +
                             (cursor_.empty() ? "" : "&cursor=" + percent_encode(cursor_));
  boost::json::object answer;
  try {
    answer = session_.get(target);
  } catch (const RequestFailure& failure) {
    if (!has_lost_snapshot(target, failure.answer)) throw;
    answer = session_.get(target + "&allow_changes=true");  // has_moved() will tell.
  }
  // An answer that cannot be read must not pass for the end of the list.
  if (!answer.contains("items") || !answer.contains("next"))
    throw Failure("a node has sent something else than a page of the list");
  for (const auto& item : json_array(answer, "items")) page_.push_back(stored_item(item));
  const std::uint64_t revision = json_number(answer, "revision");
  if (!revision_) revision_ = revision;
  moved_ = moved_ || revision != *revision_;
  filtered_ = filtered_ || json_text(answer, "filtered") == "true";
  cursor_ = json_text(answer, "next");
  ended_ = cursor_.empty();
  limit_ = std::min(limit_ * 4, kPageItemsMax);
}

Lookup::Lookup(Session& session, const std::string& end) : session_(session) {
  const std::string bound =
      end.size() <= kListBoundBytesMax ? end : end_of_prefix(end.substr(0, kListBoundBytesMax));
  if (!bound.empty()) rest_of_query_ = "&end=" + percent_encode(bound);
}

const StoredItem* Lookup::find(const std::string& key) {
  for (std::size_t passed = 0;; ++passed) {
    // The first item that is passed may be the one that the call before has found.
    if (!listing_ || (passed > 1 && listing_->needs_page() && key.size() <= kListBoundBytesMax))
      listing_.emplace(
          session_, "start=" + percent_encode(key.substr(0, kListBoundBytesMax)) + rest_of_query_);
    const StoredItem* item = nullptr;
    try {
      item = listing_->peek();
    } catch (const RequestFailure& failure) {
      if (failure.code() != "forbidden") throw;
      // A user who may write keys without reading them can import them all the same.
      listing_->end_as_filtered();
    }
    filtered_ = filtered_ || listing_->is_filtered();
    if (item == nullptr || item->key > key) return nullptr;
    if (item->key == key) return item;
    listing_->pop();
  }
}

}  // namespace cairn::tools::transfer
