#include "http/wire/field_rules.h"

#include <algorithm>
#include <iterator>

#include "http/wire/host_policy.h"

namespace cairn::http {
namespace {

struct FieldRule {
  std::string_view name;
  const char* why;
};

// On requests that write.
constexpr FieldRule kWriteRules[] = {
    {"Content-Range", "a value is stored whole, not in parts"},
    {"Range", "a value is stored whole, not in parts"},
    {"Content-MD5", "digests are not compared here"},
    {"Digest", "digests are not compared here"},
    {"Content-Digest", "digests are not compared here"},
    {"Repr-Digest", "digests are not compared here"},
    {"If-Unmodified-Since", "use If-Match with the ETag of a GET"},
};

constexpr std::string_view kMethodFields[] = {"X-HTTP-Method-Override", "X-HTTP-Method",
                                              "X-Method-Override"};

// What the head's check and the handlers act upon, besides what begins with "If-" or "Content-".
constexpr std::string_view kHeadFields[] = {
    "Authorization", "Cairn-Min-Revision", "Cairn-Timeout", "Connection", "Expect",
    "Host",          "Idempotency-Key",    "Last-Event-ID", "Origin",     "Transfer-Encoding"};

template <class List>
bool has_name(const List& list, std::string_view name) {
  return std::any_of(std::begin(list), std::end(list),
                     [name](std::string_view known) { return equal_no_case(known, name); });
}

bool begins_with(std::string_view name, std::string_view begin) {
  return equal_no_case(name.substr(0, begin.size()), begin);
}

}  // namespace

bool is_write_method(std::string_view method) noexcept {
  return method == "PUT" || method == "DELETE" || method == "POST" || method == "PATCH";
}

std::optional<std::string> refuse_field(std::string_view method, std::string_view name,
                                        std::string_view value) {
  const auto because = [name](std::string_view why) {
    return std::string(name) + " is not accepted: " + std::string(why);
  };
  if (equal_no_case(name, "Content-Encoding") && !equal_no_case(value, "identity")) {
    return because("a value is stored as it comes; send it without this field");
  }
  if (has_name(kMethodFields, name) && value != method) {
    return because("send the method itself");
  }
  if (!is_write_method(method)) return std::nullopt;
  for (const FieldRule& rule : kWriteRules) {
    if (equal_no_case(rule.name, name)) return because(rule.why);
  }
  return std::nullopt;
}

bool may_be_trailer(std::string_view name) noexcept {
  return !begins_with(name, "If-") && !begins_with(name, "Content-") &&
         !has_name(kHeadFields, name) && !has_name(kMethodFields, name) &&
         std::none_of(std::begin(kWriteRules), std::end(kWriteRules),
                      [name](const FieldRule& rule) { return equal_no_case(rule.name, name); });
}

}  // namespace cairn::http
