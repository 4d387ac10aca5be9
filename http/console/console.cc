#include "http/console/console.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <span>
#include <string>
#include <utility>

#include "http/routing/conditions.h"
#include "http/routing/router.h"
#include "http/wire/problem.h"

namespace cairn::http {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kConsolePath = "/ui/";

struct ConsoleFile {
  std::string_view name, text;
};

constexpr ConsoleFile kConsoleFiles[] = {
#include "http/console/files.inc"
};

constexpr Field kNoSniffing{"X-Content-Type-Options", "nosniff"};
// The page may load only its own files and talk only to its own node. Trusted Types without a
// policy make the browser refuse every way from a string to markup or code.
constexpr std::array kPageFields{
    Field{"Content-Type", "text/html; charset=utf-8"},
    Field{"Content-Security-Policy",
          "default-src 'none'; script-src 'self'; style-src 'self'; "
          "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
          "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"},
    Field{"Referrer-Policy", "no-referrer"}, kNoSniffing};
constexpr std::array kScriptFields{Field{"Content-Type", "text/javascript; charset=utf-8"},
                                   kNoSniffing};
constexpr std::array kStyleFields{Field{"Content-Type", "text/css; charset=utf-8"}, kNoSniffing};
constexpr std::array kImageFields{Field{"Content-Type", "image/svg+xml"}, kNoSniffing};
constexpr std::array kRedirectFields{Field{"Location", "ui/"}};

std::span<const Field> console_fields(std::string_view name) {
  if (name.ends_with(".js")) return kScriptFields;
  if (name.ends_with(".css")) return kStyleFields;
  if (name.ends_with(".svg")) return kImageFields;
  return kPageFields;
}

/// The tag follows the content, so a browser fetches a file again only after an upgrade changed it.
Response console_file_response(const ConsoleFile& file, const Fields& fields) {
  constexpr kv::Revision kTags = kv::Revision{1} << 48;
  const kv::Revision tag = 1 + std::hash<std::string_view>{}(file.text) % kTags;
  Response response;
  response.own_fields = console_fields(file.name);
  response.etag = tag;
  const auto known = fields.if_none_match ? parse_tags(*fields.if_none_match) : std::nullopt;
  if (known && known->names(tag)) {
    response.status = 304;
  } else {
    response.body = file.text;
  }
  return response;
}

Response console_refusal(Code code, std::string detail) {
  Problem problem;
  problem.code = code;
  problem.detail = std::move(detail);
  return problem_response(problem);
}

}  // namespace

bool asks_for_console(std::string_view path, const Fields& fields) {
  return path == "/ui" || path.starts_with(kConsolePath) || (path == "/" && fields.accepts_html);
}

Response console_response(Method method, std::string_view path, const Fields& fields,
                          bool enabled) {
  if (!enabled)
    return console_refusal(Code::kNotFound,
                           "the console is off: start the node without --no-ui, "
                           "or in C++ with ServerOptions::ui");
  if (method != Method::kGet && method != Method::kHead) {
    Response response = console_refusal(Code::kMethodNotAllowed, "this path takes GET, HEAD");
    response.allow = allowed_methods(Endpoint::kConsole);
    return response;
  }
  if (!path.starts_with(kConsolePath)) {
    Response response;
    response.status = 302;
    // A relative address also holds behind a proxy that serves the node below a path.
    response.own_fields = kRedirectFields;
    return response;
  }
  const std::string_view name =
      path == kConsolePath ? "index.html"sv : path.substr(kConsolePath.size());
  const auto* file = std::find_if(std::begin(kConsoleFiles), std::end(kConsoleFiles),
                                  [name](const ConsoleFile& one) { return one.name == name; });
  if (file == std::end(kConsoleFiles))
    return console_refusal(Code::kNotFound, "the console has no such file: open /ui/");
  return console_file_response(*file, fields);
}

}  // namespace cairn::http
