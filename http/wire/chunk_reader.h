// Decodes a chunked body, strictly: hex size, CRLF, data, CRLF. Extensions and trailers must be
// well formed, mean nothing here and are dropped (RFC 9112, 7.1). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "http/wire/problem.h"

namespace cairn::http {

class ChunkReader {
 public:
  enum class Result {
    kMore,
    kDone,
    kMalformed,
    kTooLarge,       // the body
    kTooMuchBeside,  // extensions and trailers together
    kHeadField,      // a trailer names a field that must stand in the head
  };
  struct Bounds {
    std::size_t body_bytes_max;
    std::size_t beside_bytes_max;  // of extensions and trailers
  };

  /// Takes bytes from the front of `in`, appends data to `body`. Stops after the body's last byte.
  [[nodiscard]] Result feed(std::string_view& in, std::string& body, const Bounds& bounds);
  void reset() { *this = ChunkReader(); }

 private:
  enum class State : std::uint8_t {
    kSize,
    kExtension,
    kSizeLf,
    kData,
    kDataCr,
    kDataLf,
    kTrailer,
    kTrailerLf,
  };
  [[nodiscard]] Result size_digit(char c);
  [[nodiscard]] Result line_byte(char c);
  [[nodiscard]] Result end_line();
  [[nodiscard]] Result control_byte(char c);  // all states but kData

  State state_ = State::kSize;
  std::uint8_t digits_ = 0;
  std::uint32_t size_ = 0;  // of this chunk: still to come in kData
  std::size_t beside_ = 0;  // bytes of extensions and trailers so far
  std::string line_;        // the extension or trailer being read
};

}  // namespace cairn::http
