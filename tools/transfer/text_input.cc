#include "tools/transfer/text_input.h"

#include <algorithm>

#include "http/text/encodings.h"
#include "tools/transfer/failure.h"

namespace cairn::tools::transfer {

TextInput TextInput::of(std::string_view bytes) {
  return TextInput([bytes](char* buffer, std::size_t size) mutable {
    const std::size_t copied = bytes.copy(buffer, size);
    bytes.remove_prefix(copied);
    return copied;
  });
}

std::string_view TextInput::written_line_end() {
  (void)ahead(2);  // The line feed may come with the next piece.
  const auto found = std::ranges::lower_bound(carriage_returns_, 2 * (erased_ + at_));
  if (found == carriage_returns_.end() || *found / 2 != erased_ + at_) return "\n";
  return *found % 2 == 0 ? "\r" : "\r\n";
}

bool TextInput::take_line(std::string& line, std::size_t most) {
  line.clear();
  if (ahead().empty()) return false;
  for (std::string_view text = ahead(); !text.empty(); text = ahead()) {
    const std::size_t size = std::min(text.size(), text.find('\n'));
    line += text.substr(0, size);
    skip(size);
    if (line.size() > most) throw BadInput(line_, "it is too long");
    if (size == text.size()) continue;
    skip_line_end();
    break;
  }
  return true;
}

void TextInput::fill() {
  constexpr std::size_t kPieceBytes = 16u << 10, kSignatureBytes = 20;
  erased_ += at_;
  text_.erase(0, std::exchange(at_, 0));
  while (!carriage_returns_.empty() && carriage_returns_.front() / 2 < erased_)
    carriage_returns_.pop_front();
  const std::size_t kept = undecoded_.size();
  undecoded_.resize(kept + kPieceBytes);
  undecoded_.resize(kept + read_(undecoded_.data() + kept, kPieceBytes));
  ended_ = undecoded_.size() == kept;
  if (encoding_ == Encoding::kUnknown) {
    if (undecoded_.size() < kSignatureBytes && !ended_) return;
    detect_encoding();
  }
  if (encoding_ != Encoding::kUtf8) return append_with_plain_line_ends(take_utf16());
  append_with_plain_line_ends(undecoded_);
  undecoded_.clear();
}

void TextInput::detect_encoding() {
  using namespace std::string_view_literals;
  const std::string_view start = undecoded_;
  if (start.starts_with("\xff\xfe\0\0"sv) || start.starts_with("\0\0\xfe\xff"sv))
    throw BadInput("the text is UTF-32; save it as UTF-8");
  if (start.starts_with("\x1f\x8b") || start.starts_with("\x28\xb5\x2f\xfd"))
    throw BadInput("it is compressed; unpack it into a pipe to kvctl import");
  if (start.starts_with("PK\3\4") || start.starts_with("\xd0\xcf\x11\xe0"))
    throw BadInput("it is a workbook or a ZIP archive; save the sheet as CSV UTF-8, or unpack it");
  if (start.starts_with("CAIRNBAK") && start.size() > 11 && start[11] == '\0')
    throw BadInput("it is a backup, which kvctl restore reads");
  // The first page of a bbolt database has this number behind its header.
  if (start.starts_with('\0') && start.size() >= 20 && start.substr(16, 4) == "\xed\xda\x0c\xed")
    throw BadInput(
        "it is a snapshot of etcd. Start an etcd from it with `etcdctl snapshot restore`, and give "
        "--from etcd://HOST:PORT");
  std::size_t mark = 0;
  if (start.starts_with("\xff\xfe") || start.starts_with("\xfe\xff")) {
    encoding_ = start[0] == '\xff' ? Encoding::kUtf16Little : Encoding::kUtf16Big;
    mark = 2;
  } else if (start.size() >= 2 && (start[0] == 0) != (start[1] == 0)) {
    throw BadInput("it is binary, or UTF-16 without a byte order mark; save it as UTF-8");
  } else {
    encoding_ = Encoding::kUtf8;
    if (start.starts_with(kByteOrderMark)) mark = kByteOrderMark.size();
  }
  undecoded_.erase(0, mark);
}

std::string TextInput::take_utf16() {
  const bool is_big = encoding_ == Encoding::kUtf16Big;
  // Half a unit, and the first half of a surrogate pair, wait for the next piece.
  std::size_t size = ended_ ? undecoded_.size() : undecoded_.size() / 2 * 2;
  if (!ended_ && size > 0 && (undecoded_[size - (is_big ? 2 : 1)] & 0xfc) == 0xd8) size -= 2;
  std::string text = http::decode_utf16(std::string_view(undecoded_).substr(0, size), is_big);
  undecoded_.erase(0, size);
  return text;
}

void TextInput::append_with_plain_line_ends(std::string_view text) {
  while (!text.empty()) {
    if (std::exchange(after_carriage_return_, false) && text[0] == '\n') {
      text.remove_prefix(1);
      if (!carriage_returns_.empty()) ++carriage_returns_.back();
    }
    const std::size_t carriage_return = text.find('\r');
    text_ += text.substr(0, carriage_return);
    if (carriage_return == std::string_view::npos) return;
    carriage_returns_.push_back(2 * (erased_ + text_.size()));
    text_ += '\n';
    after_carriage_return_ = true;
    text.remove_prefix(carriage_return + 1);
  }
}

}  // namespace cairn::tools::transfer
