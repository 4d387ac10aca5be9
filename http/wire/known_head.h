// A head that repeats an earlier one of its connection. Clients say the same fields with every
// request: where only the target and the length are others, what the check and Beast found of the
// rest still stands, and neither reads it again. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/http/server.h"
#include "http/wire/head_check.h"
#include "http/wire/request.h"

namespace cairn::http {

class KnownHead {
 public:
  /// `head` passed the check and the parser, and `request` is what they made of it. Only ordinary
  /// heads are kept: of moderate size, with nothing this server acts upon but Host, the length and
  /// the bearer token.
  void learn(std::string_view head, const CheckedHead& checked, const Request& request,
             const ServerOptions& limits);

  struct Repeat {
    std::size_t size = 0;  // of the whole head
    std::string_view target;
    std::uint64_t content_length = 0;
  };
  /// What `in` begins with is this head again, but for these two. None: it is to be read in full.
  [[nodiscard]] std::optional<Repeat> repeated_by(std::string_view in,
                                                  const ServerOptions& limits) const;
  [[nodiscard]] Method method() const { return method_; }
  [[nodiscard]] const kv::Secret& token() const { return token_; }

 private:
  std::string begin_;   // up to the target; empty: none is known
  std::string middle_;  // from there up to the digits of the length, or to the head's end
  std::string end_;     // from the digits on; empty: it has no length
  Method method_ = Method::kOther;
  kv::Secret token_;
};

}  // namespace cairn::http
