#include "http/wire/line_guard.h"

#include "http/text/grammar.h"

namespace cairn::http {

void LineGuard::scan(std::string_view text, Until until) {
  while (size_ < text.size() && !has_ended_ && fault_ == nullptr) {
    const char byte = text[size_];
    if (is_head_byte(byte)) {
      has_fold_ = has_fold_ || (size_ == line_start_ && first_line_ != 0 && is_blank(byte));
      ++size_;
    } else if (byte != '\r') {
      fault_ = byte == '\n' ? "an LF stands alone" : "a control byte in the head";
    } else if (size_ + 1 == text.size()) {
      return;
    } else if (text[size_ + 1] != '\n') {
      fault_ = "a CR stands alone";
    } else {
      end_line(until);
    }
  }
}

void LineGuard::end_line(Until until) {
  const bool is_empty = size_ == line_start_;
  size_ += 2;
  line_start_ = size_;
  has_ended_ = is_empty || until == Until::kLineEnd;
  if (first_line_ == 0) {
    first_line_ = size_;
  } else if (!is_empty) {
    ++fields_;
  }
}

}  // namespace cairn::http
