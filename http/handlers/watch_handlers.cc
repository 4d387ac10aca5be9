// GET /v1/watch.
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/handlers/event_stream.h"
#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::http {
namespace {

// A connection holds two batches at most: one that is being sent, and the next.
constexpr std::size_t kWatchBatchBytes = 64u << 10;

void read_watched_keys(Params& params, kv::WatchOptions& watch) {
  const auto key = params.text("key");
  const auto prefix = params.text("prefix");
  const auto start = params.text("start");
  const auto end = params.text("end");
  if (key.has_value() + prefix.has_value() + (start || end) > 1)
    params.complain("the parameters key, prefix, and start with end exclude each other");
  if (key && key->empty()) params.complain("the parameter key is empty");
  watch.key = key.value_or("");
  watch.prefix = prefix.value_or("");
  watch.start = start.value_or("");
  watch.end = end.value_or("");
}

void read_watch_position(Params& params, std::string_view header, kv::WatchOptions& watch) {
  if (const auto after = params.text("after"))
    watch.after = *after == "0" ? 0 : params.revision("after");
  // A browser that reconnects repeats the first URL, so the header outweighs the parameters.
  const std::string_view in_query = params.text("cursor").value_or("");
  if (auto cursor = decode_base64url(header.empty() ? in_query : header))
    watch.cursor = std::move(*cursor);
  else
    params.complain(std::string(header.empty() ? "the parameter cursor" : "Last-Event-ID") +
                    " is not the id of an event");
}

kv::WatchOptions read_watch(Params& params, std::string_view last_event_id) {
  kv::WatchOptions watch{.bytes_max = kWatchBatchBytes};
  read_watched_keys(params, watch);
  read_watch_position(params, last_event_id, watch);
  watch.previous = params.flag("prev");
  watch.initial = params.flag("initial");
  if (watch.initial && watch.after)
    params.complain("the parameters initial and after exclude each other");
  if (const auto filter = params.text("filter"))
    watch.only = *filter == "put" ? kv::Event::Kind::kPut : kv::Event::Kind::kRemove;
  watch.latest = params.text("mode") == "latest";
  return watch;
}

// A browser's EventSource gives up for good at any status but 200, and cannot read its body. So
// `compacted` is told as an event, and so is a node's outage to a client that resumes.
bool is_told_in_stream(kv::Errc error, bool resumes) {
  return error == kv::Errc::kCompacted ||
         (resumes && (is_passing(error) || error == kv::Errc::kShuttingDown));
}

void handle_watch(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::WatchOptions watch = read_watch(params, call.fields.last_event_id.value_or(""));
  // An EventSource hands out each event as it comes, so it must be able to resume behind any.
  watch.cursor_per_event = call.fields.accepts_events;
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  const auto stop = begin_wait(call, respond);
  if (!stop) return;
  auto stream = std::make_shared<EventStream>(context, watch, *stop);
  ask(context.backend, kv::EventsRequest{.watch = std::move(watch), .explain = call.explain},
      [stream, respond = std::move(respond), old = call.http_1_0,
       resumes = call.fields.last_event_id.has_value()](const kv::Result<kv::EventBatch>& first) {
        if (!first && !is_told_in_stream(first.error().code, resumes))
          return answer_error(first.error(), false, false, respond);
        stream->begin(first);
        Response r = first ? reply_response(*first, {}) : Response();
        r.type = ContentType::kEvents;
        r.stream = stream;
        r.until_close = old;
        respond(std::move(r));
      });
}

}  // namespace

std::vector<Route> watch_routes() {
  using namespace parameter;
  constexpr Parameter kWatchedKey{.name = "key", .type = Type::kText, .help = "Only this key."};
  constexpr Parameter kAfter{.name = "after",
                             .type = Type::kRevisionOrZero,
                             .help = "Begin behind this revision; 0 is the oldest event kept."};
  constexpr Parameter kInitial{
      .name = "initial", .type = Type::kFlag, .help = "Begin with the present items."};
  constexpr Parameter kEventId{
      .name = "cursor", .type = Type::kText, .help = "Resume behind the event with this id."};
  constexpr Parameter kFilter{.name = "filter",
                              .type = Type::kChoice,
                              .help = "Only this kind of event.",
                              .choices = "put delete"};
  constexpr Parameter kMode{.name = "mode",
                            .type = Type::kChoice,
                            .help = "`latest` may leave out replaced values.",
                            .choices = "all latest"};
  constexpr Parameter kLastEventId{.name = "Last-Event-ID",
                                   .type = Type::kLastEventId,
                                   .help = "Like `cursor`, which it outweighs."};
  return {
      {.method = Method::kGet,
       .path = "/v1/watch",
       .id = "watch",
       .summary = "Follow the changes of a key, a prefix or a range",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = handle_watch,
       .parameters = {kWatchedKey, kPrefix, kStart, kEnd, kAfter, kInitial, kEventId, kPrevious,
                      kFilter, kMode, kLastEventId, kAnyTag},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"The events put, delete, progress and compacted.", nullptr, 200,
                    ContentType::kEvents}},
       .errors = {Code::kCrossPartition},
       .streams = true},
  };
}

}  // namespace cairn::http
