#include "http/routing/openapi.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/http/server.h"
#include "http/routing/params.h"
#include "http/routing/router.h"
#include "http/text/json_text.h"

namespace cairn::http {
namespace {

constexpr std::string_view kOpenApiHead =
    R"("openapi":"3.1.0","info":{"title":"Cairn",)"
    R"("version":"1","description":"Any node answers any request. A GET that does not stream is )"
    R"(also a HEAD, and OPTIONS lists the methods of a path. A parameter, a header field of this )"
    R"(API or a field of a body that an operation does not take is a 400. Answers may gain )"
    R"(fields. Bytes that are not UTF-8 stand in a field whose name ends in _base64.",)"
    R"("license":{"name":"MIT","identifier":"MIT"}},)"
    R"("servers":[{"url":"/"}],"security":[{"token":[]},{}])";

constexpr std::string_view kOpenApiSecurity =
    R"("securitySchemes":{"token":{"type":"http","scheme":"bearer","description":"It is needed )"
    R"(once access control is on, unless a client certificate names the user."}})";

constexpr std::string_view kOpenApiHeaders =
    R"("headers":{"Cairn-Revision":{"description":"The revision of the answer, if it has one.",)"
    R"("schema":{"type":"integer"}},"Cairn-Ordered-Writes":{"description":"Writes take )"
    R"(Cairn-Min-Revision.","schema":{"type":"string","enum":["true"]}},)"
    R"("ETag":{"description":"The item's revision or the lock's )"
    R"(token in quotes; 0 if there is none.","schema":{"type":"string"}},)"
    R"("Idempotency-Replayed":{"description":"The answer is the stored one of an earlier request )"
    R"(with this Idempotency-Key.","schema":{"type":"string","enum":["true"]}},)"
    R"("Retry-After":{"description":"The seconds to wait before another try.",)"
    R"("schema":{"type":"integer"}},"Cairn-Read-Path":{"description":"How the read was served.",)"
    R"("schema":{"type":"string"}},"Cairn-Max-Age":{"description":"The most that the data are )"
    R"(behind, in milliseconds, if that is known.","schema":{"type":"integer"}},)"
    R"("Cairn-Leader":{"description":"Who leads, if this node does not: its node, its http )"
    R"(address, and the partition if there are several.","schema":{"type":"string"}}})";

constexpr std::string_view kWatchEventSchema =
    R"({"type":"object","description":"A server-sent event. Its data is one line of JSON.",)"
    R"("properties":{"id":{"type":"string","description":"Send it as Last-Event-ID to resume."}},)"
    R"("required":["event","data"],"oneOf":[)"
    R"({"required":["event"],)"
    R"("properties":{"event":{"enum":["put","delete"]},"data":{"type":"object","properties":{)"
    R"("key":{"type":"string"},"key_base64":{"type":"string","contentEncoding":"base64"},)"
    R"("value":{"type":"string"},"value_base64":{"type":"string","contentEncoding":"base64"},)"
    R"("create_revision":{"type":"integer"},"mod_revision":{"type":"integer"},)"
    R"("version":{"type":"string"},"lease":{"type":"string"},"ttl":{"type":"number"},)"
    R"("revision":{"type":"integer"},"reason":{"const":"expired"},)"
    R"("more":{"const":true,"description":"More events of this revision follow."},)"
    R"("prev":{"oneOf":[{"$ref":"#/components/schemas/Item"},{"type":"null"}]}},)"
    R"("required":["revision"]}}},)"
    R"({"required":["event"],)"
    R"("properties":{"event":{"const":"progress"},"data":{"type":"object","properties":{)"
    R"("revision":{"type":"integer"},"filtered":{"type":"boolean"}},"required":["revision"]}}},)"
    R"({"required":["event"],)"
    R"("properties":{"event":{"const":"compacted"},"data":{"type":"object","properties":{)"
    R"("oldest_revision":{"type":["integer","null"]}},"required":["oldest_revision"]}}}]})";

constexpr std::string_view kProblemSchema =
    R"({"type":"object","properties":{"type":{"type":"string"},"title":{"type":"string"},)"
    R"("status":{"type":"integer"},"detail":{"type":"string"},"code":{"type":"string"},)"
    R"("retryable":{"type":"boolean"},"committed":{"enum":["no","yes","unknown","partial"],)"
    R"("description":"Whether a failed write took effect."},)"
    R"("revision":{"type":["integer","null"]},"oldest_revision":{"type":["integer","null"]},)"
    R"("token":{"type":["integer","null"]},"value":{"type":["string","null"]},)"
    R"("value_base64":{"type":"string","contentEncoding":"base64"}},)"
    R"("required":["type","title","status","detail","code","retryable"]})";

constexpr std::string_view kProblemContent =
    R"("application/problem+json":{"schema":{"allOf":[{"$ref":"#/components/schemas/Problem"},)";

std::string json_quoted(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

std::string object_text(const std::map<std::string, std::string>& members) {
  std::string out = "{";
  for (const auto& [name, text] : members)
    out += (out.size() > 1 ? "," : "") + json_quoted(name) + ':' + text;
  return out + '}';
}

/// Returns the member "headers" of a response, with a comma before it.
std::string headers_member(const std::vector<std::string>& names) {
  std::map<std::string, std::string> members;
  for (const std::string& name : names)
    members[name] = R"({"$ref":"#/components/headers/)" + name + "\"}";
  return names.empty() ? "" : R"(,"headers":)" + object_text(members);
}

std::string problem_headers(const std::vector<Code>& codes) {
  std::vector<std::string> names;
  for (const Code code : codes) {
    if (problem_row(code).retry_after) names.emplace_back("Retry-After");
    if (code == Code::kKeyNotFound)
      names.insert(names.end(), {"ETag", "Cairn-Revision", "Cairn-Ordered-Writes",
                                 "Cairn-Read-Path", "Cairn-Max-Age"});
  }
  return headers_member(names);
}

std::string parameter_schema(const Parameter& parameter) {
  using Type = Parameter::Type;
  const auto range = [](std::uint64_t min, std::uint64_t max) {
    return R"({"type":"integer","minimum":)" + std::to_string(min) + R"(,"maximum":)" +
           std::to_string(max) + '}';
  };
  switch (parameter.type) {
    case Type::kFlag:
      return R"({"type":"boolean"})";
    case Type::kNumber:
      return range(parameter.min, parameter.max);
    case Type::kPageSize:
      return range(1, ServerOptions().list_limit_max);
    case Type::kRevision:
    case Type::kMinRevision:
    case Type::kRevisionOrZero:
      return range(parameter.type == Type::kRevisionOrZero ? 0 : 1, (std::uint64_t{1} << 53) - 1);
    case Type::kLeaseId:
      return R"({"type":"string","pattern":"^[0-9]+$"})";
    case Type::kDuration:
    case Type::kTtl:
    case Type::kWait:
      return R"({"type":"string","examples":["30","500ms","1h30m"]})";
    default:
      break;
  }
  if (parameter.choices.empty()) return R"({"type":"string"})";
  std::string words;
  for (const char c : parameter.choices)
    words += c == ' ' ? std::string("\",\"") : std::string(1, c);
  return R"({"type":"string","enum":[")" + words + "\"]}";
}

constexpr std::string_view kOpenApiCommonHeaders =
    R"(,"timeout":{"name":"Cairn-Timeout","in":"header","description":"How long the client )"
    R"(waits, such as 30s. It lengthens the node's own timeout.","schema":{"type":"string"}})"
    R"(,"traceparent":{"name":"traceparent","in":"header","description":"The W3C trace context )"
    R"(of the request. A malformed one is counted and ignored.","schema":{"type":"string"}})";

std::string parameter_text(const Parameter& parameter) {
  const char* const place = parameter.in_path()     ? "path"
                            : parameter.in_header() ? "header"
                                                    : "query";
  const bool required = parameter.in_path() || !parameter.missing.empty();
  return R"({"name":)" + json_quoted(parameter.name) + R"(,"in":)" + json_quoted(place) +
         (required ? R"(,"required":true)" : "") + R"(,"description":)" +
         json_quoted(parameter.help) + R"(,"schema":)" + parameter_schema(parameter) + '}';
}

bool takes_parameter(const Route& route, Parameter::Type type) {
  return std::ranges::contains(route.parameters, type, &Parameter::type);
}

std::set<Code> errors_of(const Route& route) {
  using enum Code;
  std::set<Code> codes{kBadRequest,  kOriginRefused, kTimeout,        kTooLarge, kUriTooLong,
                       kMisdirected, kOverloaded,    kHeaderTooLarge, kInternal, kShuttingDown};
  codes.insert(route.errors.begin(), route.errors.end());
  if (route.guard != Guard::kNobody)
    codes.insert({kUnauthenticated, kForbidden, kNoLeader, kFenced});
  if (route.guard == Guard::kStore)
    codes.insert(
        {kKeyEmpty, kKeyTooLarge, kUpgradePending, kOutcomeUnknown, kDiskFull, kReadTimeout});
  if (takes_parameter(route, Parameter::Type::kKey)) codes.insert({kKeyEmpty, kKeyTooLarge});
  if (takes_parameter(route, Parameter::Type::kIdempotencyKey)) codes.insert(kIdempotencyMismatch);
  if (takes_parameter(route, Parameter::Type::kFence)) codes.insert(kStaleToken);
  if (route.method != Method::kGet && takes_parameter(route, Parameter::Type::kMinRevision))
    codes.insert(kFutureRevision);
  return codes;
}

class OpenApiWriter {
 public:
  std::string document() {
    std::string paths, tags;
    std::string_view path, topic;
    for (const Route& route : route_table()) {
      const bool opens = std::exchange(path, route.path) != route.path;
      paths += !opens ? "," : (paths.empty() ? "" : "},") + json_quoted(path) + ":{";
      paths += operation(route);
      if (route.method == Method::kGet && path == "/v1/kv/{key}")
        paths += ',' + head_operation(route);
      if (std::exchange(topic, route.topic.name) != route.topic.name)
        tags += R"(,{"name":)" + json_quoted(topic) + R"(,"description":)" +
                json_quoted(route.topic.help) + '}';
    }
    schemas_["WatchEvent"] = kWatchEventSchema;
    schemas_["Problem"] = kProblemSchema;
    return '{' + std::string(kOpenApiHead) + R"(,"tags":[)" + tags.substr(1) + R"(],"paths":{)" +
           paths + R"(}},"components":{)" + std::string(kOpenApiSecurity) + ',' +
           std::string(kOpenApiHeaders) + R"(,"parameters":{"explain":)" +
           parameter_text(parameter::kExplain) + std::string(kOpenApiCommonHeaders) +
           R"(},"responses":)" + object_text(problems_) + R"(,"schemas":)" + object_text(schemas_) +
           "}}";
  }

 private:
  static std::string parameters(const Route& route) {
    std::string out = R"(,"parameters":[)";
    for (const Parameter& parameter : route.parameters)
      if (parameter.type != Parameter::Type::kAnyTag) out += parameter_text(parameter) + ',';
    return out + R"({"$ref":"#/components/parameters/traceparent"},)" +
           R"({"$ref":"#/components/parameters/timeout"},)" +
           R"({"$ref":"#/components/parameters/explain"}])";
  }

  /// Describes the HEAD that goes with a GET. Its answers have no body.
  static std::string head_operation(const Route& route) {
    std::map<int, std::vector<Code>> errors;
    for (const Code code : errors_of(route)) errors[problem_row(code).status].push_back(code);
    std::map<std::string, std::string> by_status;
    for (const auto& [status, codes] : errors)
      by_status[std::to_string(status)] =
          R"({"description":"As for GET.")" + problem_headers(codes) + '}';
    for (const RouteAnswer& answer : route.answers)
      by_status[std::to_string(answer.status)] =
          R"({"description":"As for GET.")" + headers(route) + '}';
    return R"("head":{"operationId":)" + json_quoted(std::string(route.id) + "Head") +
           R"(,"summary":"Read the header fields of the GET, without its body","tags":[)" +
           json_quoted(route.topic.name) + ']' + parameters(route) + R"(,"responses":)" +
           object_text(by_status) + '}';
  }

  std::string operation(const Route& route) {
    std::string out = json_quoted(label(route.method));
    for (char& c : out) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    out += R"(:{"operationId":)" + json_quoted(route.id) + R"(,"summary":)" +
           json_quoted(route.summary) + R"(,"tags":[)" + json_quoted(route.topic.name) + ']';
    if (route.guard == Guard::kNobody) out += R"(,"security":[])";
    out += parameters(route);
    if (route.body.schema != nullptr || route.body.kind == RouteBody::Kind::kBytes) {
      const ContentType type =
          route.body.schema != nullptr ? ContentType::kJson : ContentType::kBytes;
      out += R"(,"requestBody":{"required":)";
      out += route.body.kind == RouteBody::Kind::kJson ? "true" : "false";
      out += R"(,"content":{)" + content(type, route.body.schema) + "}}";
    }
    return out + R"(,"responses":)" + object_text(responses(route)) + '}';
  }

  std::string content(ContentType type, SchemaOf schema) {
    if (schema != nullptr) return R"("application/json":{"schema":)" + schema(schemas_) + '}';
    // Generators take content without a schema for any type, which swallows the JSON beside it.
    if (type == ContentType::kBytes)
      return R"("application/octet-stream":{"schema":{"type":"string","format":"binary"}})";
    if (type == ContentType::kEvents)
      return R"("text/event-stream":{"schema":{"type":"array","items":)"
             R"({"$ref":"#/components/schemas/WatchEvent"}}})";
    return type == ContentType::kMetrics ? R"("text/plain":{"schema":{"type":"string"}})" : "";
  }

  static std::string problem_content(const std::vector<Code>& codes) {
    std::string names;
    for (const Code code : codes) names += ',' + json_quoted(problem_row(code).name);
    return std::string(kProblemContent) + R"({"properties":{"code":{"enum":[)" + names.substr(1) +
           "]}}}]}}";
  }

  std::map<std::string, std::string> responses(const Route& route) {
    std::map<int, std::vector<Code>> errors;
    for (const Code code : errors_of(route)) errors[problem_row(code).status].push_back(code);
    std::map<std::string, std::string> by_status;
    for (const auto& [status, codes] : errors) {
      std::string name, titles;
      for (const Code code : codes) {
        name.append(name.empty() ? "" : ".").append(problem_row(code).name);
        titles.append(titles.empty() ? "" : " ").append(problem_row(code).title).append(".");
      }
      problems_[name] = R"({"description":)" + json_quoted(titles) + problem_headers(codes) +
                        R"(,"content":{)" + problem_content(codes) + "}}";
      by_status[std::to_string(status)] = R"({"$ref":"#/components/responses/)" + name + "\"}";
    }
    // The first answer of a status describes it, and the others add their types of content.
    std::map<int, std::string> contents;
    for (const RouteAnswer& answer : route.answers)
      if (const std::string one = content(answer.type, answer.schema); !one.empty())
        contents[answer.status] += ',' + one;
    for (const RouteAnswer& answer : route.answers) {
      if (answer.help.empty()) continue;
      std::string text = R"({"description":)" + json_quoted(answer.help) + headers(route);
      std::string& all = contents[answer.status];
      if (errors.contains(answer.status)) all += ',' + problem_content(errors[answer.status]);
      if (!all.empty()) text += R"(,"content":{)" + all.substr(1) + '}';
      by_status[std::to_string(answer.status)] = text + '}';
    }
    return by_status;
  }

  static std::string headers(const Route& route) {
    std::vector<std::string> names;
    if (route.access != Access::kNothing) names = {"Cairn-Revision", "Cairn-Ordered-Writes"};
    if (route.access != Access::kNothing && !route.streams) names.emplace_back("Cairn-Leader");
    if (route.method == Method::kGet && takes_parameter(route, Parameter::Type::kIfNoneMatch))
      names.emplace_back("ETag");
    if (route.method == Method::kGet && std::string_view(route.path).starts_with("/v1/kv"))
      names.insert(names.end(), {"Cairn-Read-Path", "Cairn-Max-Age"});
    if (takes_parameter(route, Parameter::Type::kIdempotencyKey))
      names.emplace_back("Idempotency-Replayed");
    return headers_member(names);
  }

  Schemas schemas_;
  std::map<std::string, std::string> problems_;
};

/// Puts each member of the outer five levels on a line of its own, so that changes make short
/// diffs.
std::string indented_json(std::string_view compact) {
  constexpr std::size_t kLevels = 5;
  std::string out;
  std::size_t depth = 0;
  bool in_string = false, escaped = false;
  const auto new_line = [&] { out.append(1, '\n').append(depth, ' '); };
  for (const char c : compact) {
    if (!in_string && (c == '}' || c == ']') && --depth < kLevels) new_line();
    out += c;
    if (c == '"' && !escaped) in_string = !in_string;
    escaped = c == '\\' && !escaped;
    if (in_string) continue;
    if (c == '{' || c == '[') ++depth;
    if ((c == '{' || c == '[' || c == ',') && depth <= kLevels) new_line();
  }
  return out + '\n';
}

}  // namespace

const std::string& openapi_document() {
  // It is never destroyed, because a server may outlive the program's static objects.
  static const auto* const kDocument = new std::string(indented_json(OpenApiWriter().document()));
  return *kDocument;
}

}  // namespace cairn::http
