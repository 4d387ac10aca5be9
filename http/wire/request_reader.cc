#include "http/wire/request_reader.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "http/wire/field_rules.h"
#include "http/wire/request_parser.h"

namespace cairn::http {
namespace {

constexpr std::size_t kRequestLineSlack = kMethodBytesMax + sizeof "  HTTP/1.1\r\n";
constexpr std::size_t kChunkDigitsMax = 7;  // No chunk has 256 MiB.
constexpr const char* kChunksMalformed = "the chunked body is malformed";

/// Says why a head is refused although its end may not have come yet.
std::optional<Refusal> refuse_lines(std::string_view in, const LineGuard& lines,
                                    const ServerOptions& limits) {
  const std::size_t request_line = lines.first_line() == 0 ? lines.size() : lines.first_line() - 2;
  if (request_line > kMethodBytesMax && !in.substr(0, kMethodBytesMax + 1).contains(' '))
    return Refusal{Code::kBadRequest, "the method is malformed"};
  if (request_line > limits.target_bytes_max + kRequestLineSlack)
    return Refusal{Code::kUriTooLong, "the request target is too long"};
  if (lines.fields() > limits.fields_max)
    return Refusal{Code::kHeaderTooLarge, "there are too many header fields"};
  if (lines.first_line() != 0 && lines.size() - lines.first_line() > limits.head_bytes_max + 2)
    return Refusal{Code::kHeaderTooLarge, "the header fields are too large"};
  if (lines.fault() != nullptr) return Refusal{Code::kBadRequest, lines.fault()};
  return std::nullopt;
}

/// The library of the Windows build has a function that hides the class std::unexpected.
std::expected<std::string_view, Refusal> refused(Code code, const char* why) {
  return std::expected<std::string_view, Refusal>(std::unexpect, Refusal{code, why});
}

}  // namespace

/// Beast's parser reads only one message, so each request gets a new one in the same place.
struct RequestReader::ParserPlace : std::optional<RequestParser> {};

RequestReader::RequestReader(const ServerOptions& limits, const HostPolicy& policy,
                             std::vector<Field>* all_fields)
    : limits_(limits),
      policy_(policy),
      all_fields_(all_fields),
      place_(std::make_unique<ParserPlace>()) {}

RequestReader::~RequestReader() = default;

RequestParser& RequestReader::parser() const {
  return place_->value();
}

bool RequestReader::may_lack_more_than(std::size_t bytes) const {
  return parser().chunked() || parser().content_length_remaining().value_or(0) > bytes;
}

RequestReader::Step RequestReader::next(std::string_view in) {
  if (phase_ == Phase::kBody) return body(in);
  if (in.empty()) return {};
  if (!skipped_blank_ && in.front() == '\r') {
    // One empty line before a request is left over from the one before (RFC 9112, 2.2).
    phase_ = Phase::kHead;
    if (in.size() == 1) return {};
    if (in[1] == '\n') {
      skipped_blank_ = true;
      phase_ = Phase::kIdle;
      Step step = next(in.substr(2));
      step.consumed += 2;
      return step;
    }
  }
  phase_ = Phase::kHead;
  return head(in);
}

/// A head nearly always comes whole and is fine, and then only Beast reads it. Otherwise the guard
/// waits for its end, and Beast starts again.
RequestReader::Step RequestReader::head(std::string_view in) {
  is_head_ = in.starts_with("HEAD ");
  std::size_t size = 0;
  if (lines_.size() == 0) size = parse_head(in);
  if (size == 0) {
    lines_.scan(in, LineGuard::Until::kEmptyLine);
    if (auto refusal = refuse_lines(in, lines_, limits_)) return refuse(std::move(*refusal), false);
    if (!lines_.has_ended()) return {};
    size = parse_head(in);
    lines_ = {};
  }
  if (auto& refusal = parser().refusal())
    return refuse(std::move(*refusal), is_write_method(in.substr(0, in.find(' '))));
  phase_ = Phase::kBody;
  continue_due_ = parser().expects_continue() && !parser().is_done();
  Step step = body(in.substr(size));
  step.consumed += size;
  return step;
}

std::size_t RequestReader::parse_head(std::string_view in) {
  if (!request_.target.empty()) request_ = Request();
  const std::size_t size = place_->emplace(limits_, policy_, request_, all_fields_).read(in);
  return parser().refusal() ? 0 : size;
}

RequestReader::Step RequestReader::body(std::string_view in) {
  // A body that comes by itself needs no invitation.
  if (std::exchange(continue_due_, false) && in.empty()) return {Event::kContinue, 0};
  RequestParser& parser = this->parser();
  std::size_t consumed = 0;
  while (!parser.is_done()) {
    std::string_view part = in.substr(consumed);
    if (parser.is_between_chunks()) {
      auto framing = chunk_framing(part);
      if (!framing) return refuse(std::move(framing.error()), request_.is_write());
      part = *framing;
    }
    if (part.empty()) return {Event::kMore, consumed};
    consumed += parser.read(part);
    if (auto& refusal = parser.refusal()) return refuse(std::move(*refusal), request_.is_write());
  }
  return {Event::kRequest, consumed};
}

std::expected<std::string_view, Refusal> RequestReader::chunk_framing(std::string_view in) {
  const std::string_view data_end = request_.body.empty() ? "" : "\r\n";
  const std::string_view text = in.substr(std::min(data_end.size(), in.size()));
  const std::string_view start = text.substr(0, kChunkDigitsMax + 1);
  const std::string_view digits =
      start.substr(0, start.find_first_not_of("0123456789abcdefABCDEF"));
  const bool has_size = digits.size() < text.size();
  const bool is_size = !digits.empty() && digits.size() <= kChunkDigitsMax &&
                       (!has_size || std::string_view("\r; \t").contains(text[digits.size()]));
  if (!data_end.starts_with(in.substr(0, data_end.size())) || (!text.empty() && !is_size))
    return refused(Code::kBadRequest, kChunksMalformed);
  if (!has_size) return {};

  const bool is_last = digits.find_first_not_of('0') == std::string_view::npos;
  lines_.scan(text, is_last ? LineGuard::Until::kEmptyLine : LineGuard::Until::kLineEnd);
  // The line ends of trailers count, since all trailers must fit the caller's buffer.
  const std::size_t line_ends =
      (lines_.first_line() != 0 ? 2 : 0) + (is_last && lines_.has_ended() ? 2 : 0);
  const std::size_t beside = bytes_beside_ + lines_.size() - digits.size() - line_ends;
  if (beside > limits_.head_bytes_max)
    return refused(Code::kHeaderTooLarge, "the chunks' extensions and trailers are too large");
  if (lines_.fault() != nullptr || lines_.has_fold())
    return refused(Code::kBadRequest, kChunksMalformed);
  if (!lines_.has_ended()) return {};
  bytes_beside_ = beside;
  return in.substr(0, data_end.size() + std::exchange(lines_, {}).size());
}

RequestReader::Step RequestReader::refuse(Refusal refusal, bool is_write) {
  refusal_ = std::move(refusal);
  refusal_.is_write = is_write;
  return {Event::kRefused, 0};
}

void RequestReader::abandon() {
  phase_ = Phase::kIdle;
  request_ = Request();
}

Request RequestReader::take() {
  phase_ = Phase::kIdle;
  skipped_blank_ = is_head_ = false;
  bytes_beside_ = 0;
  return std::exchange(request_, Request());
}

}  // namespace cairn::http
