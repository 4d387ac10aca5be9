#include "http/routing/params.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "cairn/kv/lease.h"
#include "http/text/encodings.h"
#include "http/text/json_reader.h"
#include "http/text/json_text.h"
#include "http/text/times.h"
#include "http/wire/host_policy.h"

namespace cairn::http {
namespace {

constexpr std::chrono::hours kWaitMax{24};

template <class N>
std::optional<N> parse_digits(std::string_view text) {
  if (text.empty() || text.front() < '0' || text.front() > '9') return std::nullopt;
  N n = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), n);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return n;
}

bool is_ttl(std::chrono::milliseconds time) {
  return time >= kv::kTtlMin && time <= kv::kLeaseTtlMax;
}

bool is_visible(char c) {
  return c > 0x20 && c < 0x7F;
}

/// Advises on the parameters that people often try. For any other name the sentence must end as it
/// does, because kvctl recognises a node that lacks one of its parameters by it.
std::string unknown_parameter_text(const std::string& name) {
  std::string text = "the parameter \"" + printable(name) + "\" is not known here";
  if (name == "recurse" || name == "recursive")
    text += ": for all keys below dir/, use /v1/kv?prefix=dir/";
  if (name == "keys") text += ": for keys without values, use /v1/kv?prefix=dir/&keys_only";
  if (name == "count") text += ": to count keys, use /v1/kv?prefix=dir/&count_only";
  if (name == "separator") text += ": for one level of keys, use /v1/kv?prefix=dir/&delimiter=/";
  if (name == "ttl") text += R"(: a put and a lock take it; a lease takes the body {"ttl":60})";
  if (name == "pretty") text += ": to indent the answer, pipe it to jq";
  return text;
}

}  // namespace

std::optional<kv::Revision> parse_revision(std::string_view text) noexcept {
  const auto n = parse_digits<kv::Revision>(text);
  if (!n || !is_revision(*n)) return std::nullopt;
  return n;
}

std::optional<bool> parse_flag(std::string_view text) noexcept {
  // Python writes True and False.
  if (equal_no_case(text, "false") || text == "0") return false;
  if (text.empty() || equal_no_case(text, "true") || text == "1") return true;
  return std::nullopt;
}

std::optional<kv::LeaseId> parse_lease_id(std::string_view text) noexcept {
  const auto id = parse_digits<kv::LeaseId>(text);
  return id == 0u ? std::nullopt : id;
}

std::chrono::milliseconds read_ttl(JsonReader& json) {
  const std::chrono::milliseconds time = json.duration();
  if (!is_ttl(time)) json.complain("expected 1 second to 10 years");
  return time;
}

void Params::complain(std::string text) {
  if (!complaint_) complaint_ = std::move(text);
}

std::optional<std::string_view> Params::text(std::string_view name) const {
  for (const auto& [given, value] : query_)
    if (given == name) return value;
  return std::nullopt;
}

bool Params::flag(std::string_view name) {
  const auto value = text(name);
  const std::optional<bool> on = value ? parse_flag(*value) : false;
  if (!on) complain("the parameter " + std::string(name) + " is neither true nor false");
  return on.value_or(false);
}

std::uint32_t Params::number(std::string_view name, std::uint32_t otherwise, std::uint32_t min,
                             std::uint32_t max) {
  const auto value = text(name);
  if (!value) return otherwise;
  const auto n = parse_digits<std::uint32_t>(*value);
  if (n && *n >= min && *n <= max) return *n;
  complain("the parameter " + std::string(name) + " is not a number from " + std::to_string(min) +
           " to " + std::to_string(max));
  return otherwise;
}

kv::Revision Params::revision(std::string_view name) {
  const auto value = text(name);
  if (!value) return 0;
  const auto parsed = parse_revision(*value);
  if (!parsed) complain("the parameter " + std::string(name) + " is not a revision");
  return parsed.value_or(0);
}

std::optional<std::chrono::milliseconds> Params::duration(std::string_view name) {
  const auto value = text(name);
  if (!value) return std::nullopt;
  const auto time = parse_duration(*value);
  if (!time)
    complain("the parameter " + std::string(name) + " is not a duration such as 500ms, 30s or 10m");
  return time;
}

std::chrono::milliseconds Params::ttl() {
  const auto time = duration("ttl");
  if (time && !is_ttl(*time)) complain("the parameter ttl is not from 1 second to 10 years");
  return time.value_or(std::chrono::milliseconds(0));
}

std::chrono::milliseconds Params::wait() {
  const auto time = duration("wait").value_or(std::chrono::milliseconds(0));
  if (time > kWaitMax) complain("the parameter wait is over 24 hours");
  return time;
}

std::chrono::milliseconds Params::wait_for_change() {
  const auto time = wait();
  if (time.count() > 0 && !fields_.if_none_match)
    complain("the parameter wait needs If-None-Match with the ETag that you have seen");
  return time;
}

std::string Params::cursor() {
  const auto encoded = text("cursor");
  if (!encoded) return {};
  std::string bytes = decode_base64url(*encoded).value_or("");
  if (bytes.empty()) complain("the parameter cursor is not one that this server gave out");
  return bytes;
}

std::optional<kv::Fence> Params::fence() {
  if (!fields_.if_fence) return std::nullopt;
  const std::string_view field = *fields_.if_fence;
  const std::size_t equals = field.rfind('=');
  const auto token = parse_revision(field.substr(equals + 1));
  if (equals == std::string_view::npos || equals == 0 || !token) {
    complain("If-Fence is not NAME=TOKEN, with the name of a lock and the token of its grant");
    return std::nullopt;
  }
  // The name is written as in the lock's path. A "%" that begins no escape stands for itself.
  const std::string_view name = field.substr(0, equals);
  return kv::Fence{percent_decode(name).value_or(std::string(name)), *token};
}

kv::Consistency Params::consistency() {
  static constexpr std::pair<std::string_view, kv::Consistency> kLevels[] = {
      {"linearizable", kv::Consistency::kLinearizable},
      {"lease", kv::Consistency::kLease},
      {"causal", kv::Consistency::kCausal},
      {"bounded", kv::Consistency::kBounded},
      {"eventual", kv::Consistency::kEventual}};
  const std::string_view name = text("consistency").value_or(kLevels[0].first);
  for (const auto& [known, level] : kLevels)
    if (known == name) return level;
  complain("the consistency \"" + printable(name) +
           "\" is not known: use linearizable, lease, causal, bounded or eventual");
  return kv::Consistency::kLinearizable;
}

kv::Revision Params::min_revision() {
  if (!fields_.min_revision) return 0;
  const auto revision = parse_revision(*fields_.min_revision);
  if (!revision) complain("Cairn-Min-Revision is not a revision");
  return revision.value_or(0);
}

kv::LeaseId Params::lease() {
  const auto given = text("lease");
  const kv::LeaseId id = given ? parse_lease_id(*given).value_or(0) : 0;
  if (given && id == 0) complain("the parameter lease is not the id of a lease");
  return id;
}

// Returns the revision that ?revision= or ?at= names, or 0 for the present.
kv::Revision Params::moment(std::uint64_t date_ms) {
  using namespace std::chrono;
  const kv::Revision named = revision("revision");
  const auto at = text("at");
  if (!at) return named;
  if (named != 0) complain("the parameters revision and at exclude each other");
  const WallTime now{milliseconds(date_ms)};
  const auto time = parse_time(*at, now);
  if (!time) {
    complain("the parameter at is neither a time such as 2026-12-20T10:00:00Z nor one like -10m");
    return 0;
  }
  // The store judges the near future by its own clock. The bounds keep the arithmetic in range.
  if (date_ms != 0 && *time > now + days(1)) complain("the parameter at is a time in the future");
  return std::max<kv::Revision>(kv::revision_of(std::clamp(*time, WallTime(), now + days(1))), 1);
}

kv::ReadOptions Params::read_options(const std::function<std::uint64_t()>& date_ms) {
  kv::ReadOptions options;
  if (!query_.empty()) {
    options.consistency = consistency();
    const auto max_age = duration("max_age");
    if (max_age.has_value() != (options.consistency == kv::Consistency::kBounded))
      complain("the parameter max_age and consistency=bounded need each other");
    if (max_age) options.max_age = *max_age;
    options.by_time = text("at").has_value();
    options.revision = moment(options.by_time ? date_ms() : 0);
  }
  options.fence = fence();
  options.min_revision = min_revision();
  return options;
}

Conditions Params::conditions() {
  Conditions conditions;
  if (fields_.if_match) {
    conditions.match = parse_tags(*fields_.if_match);
    if (!conditions.match) complain("If-Match is neither * nor revisions in quotes: \"REVISION\"");
  }
  if (fields_.if_none_match) {
    conditions.none_match = parse_tags(*fields_.if_none_match);
    if (!conditions.none_match) {
      complain("If-None-Match is neither * nor revisions in quotes: \"REVISION\"");
    }
  }
  return conditions;
}

Params::WriteTerms Params::write_terms(bool create) {
  WriteTerms terms;
  terms.options.idempotency_key = idempotency_key();
  terms.options.fence = fence();
  if (create && !query_.empty()) {
    if (const auto time = ttl(); time.count() != 0) terms.options.ttl = time;
    terms.options.lease = lease();
    terms.options.keep_ttl = flag("keep_ttl");
    if (terms.options.lease != 0 && terms.options.ttl.count() > 0)
      complain("the parameters lease and ttl exclude each other");
  }
  Conditions asked = conditions();
  if (asked.none_match && asked.none_match->any) {
    if (!create) complain("If-None-Match: * would delete nothing");
    if (asked.match) complain("If-Match and If-None-Match: * exclude each other");
  }
  if (asked.fit(terms.options)) return terms;
  // A retry must be the same request, so it cannot depend on a look at the item. Without a key that
  // look is kept, because it works at every feature level.
  if (fields_.idempotency_key) {
    terms.options.require_revision_in = asked.revisions();
    return terms;
  }
  terms.beyond = std::move(asked);
  return terms;
}

void Params::no_body(std::string_view body) {
  // Some clients send an empty object or null with every request.
  if (body != "null" && body.find_first_not_of("{} \t\r\n") != std::string_view::npos)
    complain("this request takes no body: give its terms as parameters or header fields");
}

std::string Params::idempotency_key() {
  if (!fields_.idempotency_key) return {};
  const std::string& key = *fields_.idempotency_key;
  if (key.empty() || key.size() > kv::kIdempotencyKeyBytesMax ||
      !std::all_of(key.begin(), key.end(), is_visible)) {
    complain("Idempotency-Key is not 1 to 256 visible ASCII characters");
  }
  return key;
}

void Params::check(std::span<const Parameter> known, std::uint32_t page_size_max) {
  const std::string* unknown = nullptr;
  for (const auto& given : query_) {
    const auto found = std::ranges::find(known, given.first, &Parameter::name);
    if (found != known.end() && !found->in_path() && !found->in_header())
      check_value(*found, page_size_max);
    else if (unknown == nullptr)
      unknown = &given.first;
  }
  if (unknown != nullptr) complain(unknown_parameter_text(*unknown));
  if (!fields_.empty()) check_fields(known);
  for (const Parameter& parameter : known)
    if (!parameter.missing.empty() && !text(parameter.name))
      complain(std::string(parameter.missing));
}

void Params::check_value(const Parameter& parameter, std::uint32_t page_size_max) {
  using Type = Parameter::Type;
  const std::string_view name = parameter.name;
  const Type type = parameter.type;
  if (type == Type::kFlag) flag(name);
  if (type == Type::kNumber) number(name, 0, parameter.min, parameter.max);
  if (type == Type::kPageSize) number(name, 0, 1, page_size_max);
  if (type == Type::kRevision || (type == Type::kRevisionOrZero && text(name) != "0"))
    revision(name);
  if (type == Type::kLeaseId) lease();
  if (type == Type::kDuration) duration(name);
  if (type == Type::kTtl) ttl();
  if (type == Type::kWait) wait();
  if (type == Type::kTime) moment(0);
  if (type == Type::kCursor) cursor();
  if (type == Type::kConsistency) consistency();
  if (type != Type::kChoice) return;
  const std::string_view one = parameter.choices.substr(0, parameter.choices.find(' '));
  const std::string_view other = parameter.choices.substr(one.size() + 1);
  if (text(name) != one && text(name) != other)
    complain("the parameter " + std::string(name) + " is neither " + std::string(one) + " nor " +
             std::string(other));
}

void Params::check_fields(std::span<const Parameter> known) {
  using Type = Parameter::Type;
  const auto lacks = [known](Type type) {
    return std::ranges::find(known, type, &Parameter::type) == known.end();
  };
  if (fields_.min_revision && lacks(Type::kMinRevision))
    complain("Cairn-Min-Revision is not known here");
  if (fields_.if_none_match && lacks(Type::kIfNoneMatch) &&
      (lacks(Type::kAnyTag) || fields_.if_match || fields_.if_none_match == "*"))
    complain("If-None-Match is not known here");
  if (fields_.if_match && lacks(Type::kIfMatch)) complain("If-Match is not known here");
  if (fields_.idempotency_key && lacks(Type::kIdempotencyKey))
    complain("Idempotency-Key is not known here");
  if (fields_.if_fence && lacks(Type::kFence)) complain("If-Fence is not known here");
  if (fields_.last_event_id && lacks(Type::kLastEventId))
    complain("Last-Event-ID is not known here: it belongs to a watch");
  // Conditions are checked when they are read, which is done only once.
  min_revision();
  idempotency_key();
  fence();
}

}  // namespace cairn::http
