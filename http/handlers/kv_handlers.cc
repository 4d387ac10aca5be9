// /v1/kv/{key} and /v1/kv.
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "http/handlers/checked_write.h"
#include "http/handlers/handlers.h"
#include "http/handlers/item_wait.h"
#include "http/handlers/serve.h"
#include "http/json/render.h"
#include "http/routing/params.h"
#include "kv/command/requests/description.h"

namespace cairn::http {
namespace {

Response item_response(kv::Item&& item, kv::Revision revision, bool raw) {
  Response r;
  r.etag = item.mod_revision;
  r.revision = revision;
  if (raw) {
    r.type = ContentType::kBytes;
    r.body = std::move(item.value);
  } else {
    r.body = render_item(item);
    r.counts_down = item.ttl.count() != 0;
  }
  return r;
}

/// What the answer to a get depends on, besides the item and the conditions.
struct GetTraits {
  bool raw = false;
  bool waited = false;
  bool names_folder = false;  // The key ends with a slash.
};

// "0" is the tag of what is absent: to write under If-Match: "0" is to create.
Response absent_response(kv::Revision revision, bool names_folder) {
  Problem p;
  p.code = Code::kKeyNotFound;
  if (names_folder)
    p.detail = "No such key; to list the keys below it, use GET /v1/kv?prefix= or kvctl scan";
  Response r = problem_response(p);
  r.etag = 0;
  r.revision = revision;
  return r;
}

Response unchanged_response(kv::Revision etag, kv::Revision revision) {
  Response r;
  r.status = 304;
  r.etag = etag;
  r.revision = revision;
  return r;
}

// Conditions count only where there would be an item to show (RFC 9110, 13.2.1), unless the client
// has `waited` for one to come.
Response judged_response(kv::ReadResult& result, const Conditions& conditions, GetTraits get) {
  if (!result.item) {
    const bool still_absent =
        get.waited && conditions.none_match && conditions.none_match->names(0);
    return still_absent ? unchanged_response(0, result.revision)
                        : absent_response(result.revision, get.names_folder);
  }
  const kv::Revision current = result.item->mod_revision;
  if (conditions.match && !conditions.match->names(current)) {
    Problem p;
    p.code = Code::kRevisionMismatch;
    p.revision = current;
    p.applied = result.revision;
    return problem_response(p);
  }
  if (!conditions.hold(current)) return unchanged_response(current, result.revision);
  return item_response(std::move(*result.item), result.revision, get.raw);
}

kv::Callback<kv::ReadResult> answer_read(Conditions conditions, GetTraits get, Responder respond) {
  return [respond = std::move(respond), conditions = std::move(conditions),
          get](kv::Result<kv::ReadResult> result) {
    if (!result) return answer_error(result.error(), false, false, respond);
    Response r = judged_response(*result, conditions, get);
    r.served = result->served;
    r.timing = std::move(result->timing);
    respond(std::move(r));
  };
}

void get_item(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  const bool raw = params.flag("raw");
  kv::ReadOptions options = params.read_options([&] { return context.backend.date_ms(); });
  options.explain = call.explain;
  Conditions conditions = params.conditions();
  const std::chrono::milliseconds wait = params.wait_for_change();
  if (wait.count() > 0 && options.revision != 0)
    params.complain("the parameter wait excludes revision and at, because the past never changes");
  if (auto complaint = params.complaint()) {
    return answer_bad_request(call, std::move(*complaint), respond);
  }
  const GetTraits get{raw, wait.count() > 0, call.key.ends_with('/')};
  if (!get.waited) {
    return context.backend.get(std::move(call.key), std::move(options),
                               answer_read(std::move(conditions), get, std::move(respond)));
  }
  const auto stop = begin_wait(call, respond);
  if (!stop) return;
  ItemWait::Terms terms{std::move(call.key), std::move(options),
                        conditions.none_match.value_or(TagList{}),
                        std::chrono::steady_clock::now() + wait, *stop};
  std::make_shared<ItemWait>(context.backend, std::move(terms),
                             answer_read(std::move(conditions), get, std::move(respond)))
      ->read();
}

// The answer to a write of one item.
template <class Outcome>
kv::Callback<Outcome> answer_with(std::string (*render)(const Outcome&, bool), const Call& call,
                                  bool prev, Responder respond) {
  return [render, respond = std::move(respond), prev,
          keyed = call.has_idempotency_key](kv::Result<Outcome> result) {
    if (!result) return answer_error(result.error(), true, keyed, respond);
    respond(reply_response(*result, render(*result, prev)));
  };
}

void put_item(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  auto [options, beyond] = params.write_terms(true);
  const bool prev = options.return_previous = params.flag("prev");
  options.explain = call.explain;
  if (auto complaint = params.complaint()) {
    return answer_bad_request(call, std::move(*complaint), respond);
  }
  auto done = answer_with<kv::PutResult>(render_put, call, prev, std::move(respond));
  Backend& backend = context.backend;
  if (beyond.empty()) {
    return backend.put(std::move(call.key), std::move(call.body), std::move(options),
                       std::move(done));
  }
  std::make_shared<CheckedWrite<kv::PutResult>>(
      backend, call.key, std::move(beyond), std::move(options),
      [&backend, key = call.key, value = std::move(call.body)](kv::WriteOptions now,
                                                               kv::Callback<kv::PutResult> then) {
        backend.put(key, value, std::move(now), std::move(then));
      },
      std::move(done))
      ->start();
}

void delete_item(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  auto [options, beyond] = params.write_terms(false);
  const bool prev = options.return_previous = params.flag("prev");
  options.explain = call.explain;
  if (auto complaint = params.complaint()) {
    return answer_bad_request(call, std::move(*complaint), respond);
  }
  auto done = answer_with<kv::RemoveResult>(render_remove, call, prev, std::move(respond));
  Backend& backend = context.backend;
  if (beyond.empty()) {
    return backend.remove(std::move(call.key), std::move(options), std::move(done));
  }
  std::make_shared<CheckedWrite<kv::RemoveResult>>(
      backend, call.key, std::move(beyond), std::move(options),
      [&backend, key = call.key](kv::WriteOptions now, kv::Callback<kv::RemoveResult> then) {
        backend.remove(key, std::move(now), std::move(then));
      },
      std::move(done))
      ->start();
}

void list(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::ScanOptions options;
  options.prefix = params.text("prefix").value_or("");
  options.start = params.text("start").value_or("");
  options.end = params.text("end").value_or("");
  params.page(options, context.options.list_limit_default);
  options.allow_changes = params.flag("allow_changes");
  options.delimiter = params.text("delimiter").value_or("");
  options.reverse = params.flag("reverse");
  options.keys_only = params.flag("keys_only");
  options.count_only = params.flag("count_only");
  options.read = params.read_options([&] { return context.backend.date_ms(); });
  options.read.explain = call.explain;
  if (auto complaint = params.complaint()) {
    return answer_bad_request(call, std::move(*complaint), respond);
  }
  if (options.count_only && (options.keys_only || !options.cursor.empty())) {
    return answer_bad_request(call, "the parameter count_only excludes keys_only and cursor",
                              respond);
  }
  const bool folds = !options.delimiter.empty();
  context.backend.scan(
      std::move(options), [respond, folds, keys_only = options.keys_only,
                           count_only = options.count_only](kv::Result<kv::ScanResult> result) {
        if (!result) return answer_error(result.error(), false, false, respond);
        Response r = reply_response(*result, render_scan(*result, keys_only, count_only, folds));
        r.served = result->served;
        respond(std::move(r));
      });
}

struct PrefixDeleteShape : kv::FieldListOf<kv::RemovePrefixResult> {
  static constexpr std::string_view kName = "PrefixDelete";
  static void list(auto& f, auto& x) {
    f.json("deleted", x.deleted);
    f.json("revision", x.revision);
    f.json("next", x.next, style::kCursor);
  }
};

void delete_prefix(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::RemovePrefixOptions options;
  params.page(options, context.options.remove_limit_default);
  options.idempotency_key = params.idempotency_key();
  options.fence = params.fence();
  if (const auto start = params.text("start")) options.start = *start;
  if (const auto end = params.text("end")) options.end = *end;
  // A script's unset variable must not widen the delete.
  if (params.text("prefix") == "" && !params.allows_all_keys())
    return answer_bad_request(call, "prefix is empty: add all=true if you mean all keys", respond);
  if (params.text("start") == "")
    return answer_bad_request(call, "start is empty: leave it out to set no bound", respond);
  if (params.text("end") == "")
    return answer_bad_request(call, "end is empty: leave it out to delete all the rest", respond);
  options.explain = call.explain;
  context.backend.remove_prefix(
      std::string(params.text("prefix").value_or("")), std::move(options),
      [respond, keyed = call.has_idempotency_key](kv::Result<kv::RemovePrefixResult> result) {
        if (!result) return answer_error(result.error(), true, keyed, respond);
        respond(reply_response(*result, json_as<PrefixDeleteShape>(*result)));
      });
}

// These shapes give the schemas of what render.h writes.

struct PutShape : kv::FieldListOf<kv::PutResult> {
  static constexpr std::string_view kName = "Put";
  static void list(auto& f, auto& x) {
    f.json("revision", x.revision);
    f.json("version", x.version, style::kQuoted);
    f.json("created", x.created);
    f.json("prev", x.previous, style::kOptional);
  }
};

struct DeleteShape : kv::FieldListOf<kv::RemoveResult> {
  static constexpr std::string_view kName = "Delete";
  static void list(auto& f, auto& x) {
    f.json("deleted", 1U, style::range(0, 1));
    f.json("revision", x.revision);
    f.json("prev", x.previous, style::kOptional);
  }
};

struct PageShape : kv::FieldListOf<kv::ScanResult> {
  static constexpr std::string_view kName = "Page";
  static void list(auto& f, auto& x) {
    f.json("items", x.items, style::kOptional);
    f.json("prefixes", x.prefixes, style::kOptional);
    f.json("prefixes_base64", x.prefixes, style::kOptional);
    f.json("next", x.next, style::kCursor | style::kOptional);
    f.json("count", x.count, style::kQuoted | style::kOptional);
    f.json("revision", x.revision);
    f.json("filtered", x.filtered, style::kIfSet);
  }
};

namespace of_keys {
using namespace parameter;
constexpr Parameter kKey{
    .name = "key", .type = Type::kKey, .help = "Any bytes, percent-encoded. It may have slashes."};
constexpr Parameter kConsistency{.name = "consistency",
                                 .type = Type::kConsistency,
                                 .help = "How fresh the answer must be.",
                                 .choices = "linearizable lease causal bounded eventual"};
constexpr Parameter kMaxAge{
    .name = "max_age", .type = Type::kDuration, .help = "How old a bounded read may be."};
constexpr Parameter kRevision{
    .name = "revision", .type = Type::kRevision, .help = "Read the state at this revision."};
constexpr Parameter kAt{.name = "at",
                        .type = Type::kTime,
                        .help = "Read the state at a time of RFC 3339, or at one such as -10m."};
constexpr Parameter kMinRevision{.name = "Cairn-Min-Revision",
                                 .type = Type::kMinRevision,
                                 .help = "See at least this revision."};
constexpr Parameter kRaw{
    .name = "raw", .type = Type::kFlag, .help = "Answer with the bytes of the value."};
constexpr Parameter kLease{
    .name = "lease", .type = Type::kLeaseId, .help = "The key ends with this lease."};
constexpr Parameter kTtl{.name = "ttl",
                         .type = Type::kTtl,
                         .help = "The key ends after this time, from 1 second to 10 years."};
constexpr Parameter kKeepTtl{
    .name = "keep_ttl", .type = Type::kFlag, .help = "A key that has a ttl or a lease keeps it."};
constexpr Parameter kReverse{
    .name = "reverse", .type = Type::kFlag, .help = "Begin with the last key."};
constexpr Parameter kKeysOnly{
    .name = "keys_only", .type = Type::kFlag, .help = "Leave out the values."};
constexpr Parameter kCountOnly{
    .name = "count_only", .type = Type::kFlag, .help = "Count the whole range."};
constexpr Parameter kDelimiter{
    .name = "delimiter",
    .type = Type::kText,
    .help = "List one level: keys with this text after the prefix are folded into `prefixes`."};
constexpr Parameter kDeletedPrefix{.name = "prefix",
                                   .type = Type::kText,
                                   .help = "An empty one needs `all`.",
                                   .missing = "the parameter prefix is missing"};
constexpr Parameter kAllowChanges{
    .name = "allow_changes",
    .type = Type::kFlag,
    .help = "If the snapshot of the page before is lost, go on from a newer one."};
}  // namespace of_keys

}  // namespace

std::vector<Route> kv_routes() {
  using namespace of_keys;
  return {
      {.method = Method::kGet,
       .path = "/v1/kv/{key}",
       .id = "get",
       .summary = "Read a key",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = get_item,
       .parameters = {kKey, kRaw, kConsistency, kMaxAge, kRevision, kAt, kMinRevision, kFence,
                      kWaitForChange, kIfNoneMatch, kIfMatch},
       .answers = {{"The item, or with `raw` its value.", schema_of<kv::Item>},
                   {"", nullptr, 200, ContentType::kBytes},
                   {"The item is unchanged.", nullptr, 304}},
       .errors = {Code::kKeyNotFound, Code::kRevisionMismatch, Code::kCompacted}},
      {.method = Method::kPut,
       .path = "/v1/kv/{key}",
       .id = "put",
       .summary = "Store the body as the value of a key",
       .guard = Guard::kStore,
       .access = Access::kWriteKey,
       .handler = put_item,
       .parameters = {kKey, kPrevious, kLease, kTtl, kKeepTtl, kIfNoneMatch, kIfMatch,
                      kIdempotencyKey, kAfterRevision, kFence},
       .body = {RouteBody::Kind::kBytes},
       .answers = {{"The value is stored.", schema_as<PutShape>}},
       .errors = {Code::kRevisionMismatch, Code::kLeaseNotFound, Code::kCrossPartition,
                  Code::kQuotaExceeded}},
      {.method = Method::kDelete,
       .path = "/v1/kv/{key}",
       .id = "delete",
       .summary = "Delete a key",
       .guard = Guard::kStore,
       .access = Access::kWriteKey,
       .handler = delete_item,
       .parameters = {kKey, kPrevious, kIfNoneMatch, kIfMatch, kIdempotencyKey, kAfterRevision,
                      kFence},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"The key is gone.", schema_as<DeleteShape>}},
       .errors = {Code::kRevisionMismatch}},
      {.method = Method::kGet,
       .path = "/v1/kv",
       .id = "list",
       .summary = "List or count the keys of a prefix or a range",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = list,
       .parameters = {kPrefix, kStart, kEnd, kLimit, kCursor, kReverse, kKeysOnly, kCountOnly,
                      kConsistency, kMaxAge, kRevision, kAt, kMinRevision, kFence, kAnyTag,
                      kDelimiter, kAllowChanges},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"The whole list, one page, or the count.", schema_as<PageShape>}},
       .errors = {Code::kCompacted, Code::kTooLarge}},
      {.method = Method::kDelete,
       .path = "/v1/kv",
       .id = "deletePrefix",
       .summary = "Delete the keys of a prefix",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = delete_prefix,
       .parameters = {kDeletedPrefix, kAll, kStart, kEnd, kLimit, kCursor, kIdempotencyKey,
                      kAfterRevision, kFence},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"More may remain while `next` is not null.", schema_as<PrefixDeleteShape>}}},
  };
}

}  // namespace cairn::http
