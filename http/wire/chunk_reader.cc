#include "http/wire/chunk_reader.h"

#include <algorithm>

#include <charconv>
#include "http/text/grammar.h"
#include "http/wire/field_rules.h"

namespace cairn::http {
namespace {

constexpr std::uint8_t kDigitsMax = 7;  // no chunk of 256 MiB or more, and no overflow

void skip_blanks(std::string_view& text) {
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
}

bool take_byte(std::string_view& text, char c) {
  skip_blanks(text);
  if (text.empty() || text.front() != c) return false;
  text.remove_prefix(1);
  return true;
}

bool take_token(std::string_view& text) {
  skip_blanks(text);
  const auto end = std::find_if_not(text.begin(), text.end(), is_token_byte);
  const bool some = end != text.begin();
  text.remove_prefix(static_cast<std::size_t>(end - text.begin()));
  return some;
}

bool take_quoted(std::string_view& text) {
  if (!take_byte(text, '"')) return false;
  while (!text.empty() && text.front() != '"') {
    text.remove_prefix(std::min<std::size_t>(text.front() == '\\' ? 2 : 1, text.size()));
  }
  return take_byte(text, '"');
}

// ";name", ";name=token" or ";name="quoted"", any number of them.
bool is_extension(std::string_view text) {
  while (!text.empty()) {
    if (!take_byte(text, ';') || !take_token(text)) return false;
    if (take_byte(text, '=') && !take_token(text) && !take_quoted(text)) return false;
  }
  return true;
}

}  // namespace

ChunkReader::Result ChunkReader::size_digit(char c) {
  if (digits_ > 0 && (c == '\r' || c == ';' || is_blank(c))) {
    state_ = State::kExtension;
    return line_byte(c);
  }
  std::uint32_t digit = 0;
  if (std::from_chars(&c, &c + 1, digit, 16).ec != std::errc() || digits_ == kDigitsMax)
    return Result::kMalformed;
  size_ = size_ << 4 | digit;
  ++digits_;
  return Result::kMore;
}

// Of an extension or a trailer.
ChunkReader::Result ChunkReader::line_byte(char c) {
  if (c == '\r') {
    state_ = state_ == State::kExtension ? State::kSizeLf : State::kTrailerLf;
    return Result::kMore;
  }
  if (!is_head_byte(c)) return Result::kMalformed;
  line_ += c;
  ++beside_;
  return Result::kMore;
}

ChunkReader::Result ChunkReader::end_line() {
  if (state_ == State::kSizeLf) {
    if (!is_extension(line_)) return Result::kMalformed;
    state_ = size_ == 0 ? State::kTrailer : State::kData;
  } else {
    if (line_.empty()) return Result::kDone;
    const std::size_t colon = std::min(line_.find(':'), line_.size());
    const std::string_view name = std::string_view(line_).substr(0, colon);
    if (colon == line_.size() || !is_token(name)) return Result::kMalformed;
    if (!may_be_trailer(name)) return Result::kHeadField;
    state_ = State::kTrailer;
  }
  line_.clear();
  return Result::kMore;
}

ChunkReader::Result ChunkReader::control_byte(char c) {
  switch (state_) {
    case State::kSize:
      return size_digit(c);
    case State::kExtension:
    case State::kTrailer:
      return line_byte(c);
    case State::kSizeLf:
    case State::kTrailerLf:
      return c == '\n' ? end_line() : Result::kMalformed;
    case State::kDataCr:
      state_ = State::kDataLf;
      return c == '\r' ? Result::kMore : Result::kMalformed;
    case State::kDataLf:
      state_ = State::kSize;
      digits_ = 0;
      return c == '\n' ? Result::kMore : Result::kMalformed;
    case State::kData:
      break;
  }
  return Result::kMalformed;
}

ChunkReader::Result ChunkReader::feed(std::string_view& in, std::string& body,
                                      const Bounds& bounds) {
  while (!in.empty()) {
    if (state_ == State::kData) {
      const std::size_t n = std::min<std::size_t>(size_, in.size());
      body.append(in.data(), n);
      in.remove_prefix(n);
      size_ -= static_cast<std::uint32_t>(n);
      if (size_ == 0) state_ = State::kDataCr;
      continue;
    }
    const char c = in.front();
    in.remove_prefix(1);
    if (const Result result = control_byte(c); result != Result::kMore) return result;
    if (beside_ > bounds.beside_bytes_max) return Result::kTooMuchBeside;
    if (state_ == State::kData && size_ > bounds.body_bytes_max - body.size()) {
      return Result::kTooLarge;
    }
  }
  return Result::kMore;
}

}  // namespace cairn::http
