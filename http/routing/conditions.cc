#include "http/routing/conditions.h"

#include <algorithm>

#include "http/routing/params.h"
#include "http/text/grammar.h"

namespace cairn::http {
namespace {

bool is_tag_byte(char c) {
  return c != '"' && c != ' ' && c != '\t' && is_head_byte(c);
}

bool is_coding_byte(char c) {
  return (c >= 'a' && c <= 'z') || c == '-';
}

// What stands between the quotes of a tag. None: no item has it.
std::optional<kv::Revision> revision_of(std::string_view tag) {
  const std::size_t dash = std::min(tag.find('-'), tag.size());
  const std::string_view coding = tag.substr(dash);
  if (!std::all_of(coding.begin(), coding.end(), is_coding_byte)) return std::nullopt;
  tag = tag.substr(0, dash);
  return tag == "0" ? 0 : parse_revision(tag);
}

}  // namespace

bool TagList::names(kv::Revision current) const {
  if (any) return current != 0;
  return std::find(revisions.begin(), revisions.end(), current) != revisions.end();
}

std::optional<TagList> parse_tags(std::string_view field) {
  TagList list;
  if (field == "*") {
    list.any = true;
    return list;
  }
  bool some = false;
  for (field = trim(field); !field.empty(); field = trim(field)) {
    if (field.front() == ',') {
      field.remove_prefix(1);
      continue;
    }
    if (field.starts_with("W/")) field.remove_prefix(2);
    if (!field.starts_with('"')) return std::nullopt;
    field.remove_prefix(1);
    const std::size_t end = field.find('"');
    if (end == std::string_view::npos) return std::nullopt;
    const std::string_view tag = field.substr(0, end);
    if (!std::all_of(tag.begin(), tag.end(), is_tag_byte)) return std::nullopt;
    if (const auto revision = revision_of(tag)) list.revisions.push_back(*revision);
    field = trim(field.substr(end + 1));
    if (!field.empty() && field.front() != ',') return std::nullopt;
    some = true;
  }
  if (!some) return std::nullopt;
  return list;
}

bool Conditions::hold(kv::Revision current) const {
  return (!match || match->names(current)) && !(none_match && none_match->names(current));
}

kv::RevisionSet Conditions::revisions() const {
  // All revisions that no tag names fare alike. The set lists those that fare otherwise.
  kv::RevisionSet set{{0}, (!match || match->any) && !(none_match && none_match->any)};
  for (const auto* tags : {&match, &none_match})
    if (*tags)
      set.revisions.insert(set.revisions.end(), (*tags)->revisions.begin(),
                           (*tags)->revisions.end());
  std::sort(set.revisions.begin(), set.revisions.end());
  set.revisions.erase(std::unique(set.revisions.begin(), set.revisions.end()), set.revisions.end());
  std::erase_if(set.revisions, [&](kv::Revision named) { return hold(named) == set.all_but; });
  return set;
}

bool Conditions::fit(kv::WriteOptions& options) const {
  if (empty()) return true;
  if (match && none_match) return false;
  if (none_match) {
    options.if_absent = none_match->any;
    return none_match->any;
  }
  if (match->any || match->revisions.size() != 1) return false;
  expect_revision(options, match->revisions.front());
  return true;
}

void expect_revision(kv::WriteOptions& options, kv::Revision current) {
  options.if_revision = current;
}

}  // namespace cairn::http
