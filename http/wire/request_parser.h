// Beast's parser for one request, with Cairn's rules in its callbacks: whatever two parsers might
// read in two ways is refused. Only sources include this, to keep builds short. Pure.
#pragma once

#include <boost/beast/http/basic_parser.hpp>
#include <boost/version.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/http/server.h"
#include "http/wire/host_policy.h"
#include "http/wire/problem.h"
#include "http/wire/request.h"

namespace cairn::http {

inline constexpr std::size_t kMethodBytesMax = 24;

class RequestParser final : public boost::beast::http::basic_parser<true> {
 public:
  /// Fills `request`. `all_fields` may be null; otherwise it gets each field of the head.
  RequestParser(const ServerOptions& limits, const HostPolicy& policy, Request& request,
                std::vector<Field>* all_fields);

  /// Reads one part from the front of `in`: the head, a chunk's line, or some of the body. Returns
  /// the number of bytes. A head or a line that is incomplete counts as malformed.
  std::size_t read(std::string_view in);
  /// Once it is set, the parser is of no further use. Its `is_write` is not filled in.
  [[nodiscard]] std::optional<Refusal>& refusal() { return refusal_; }

  [[nodiscard]] bool expects_continue() const { return expects_continue_ && !request_.http_1_0; }
  /// Says whether the line of a chunk comes next.
  [[nodiscard]] bool is_between_chunks() const { return chunked() && chunk_left_ == 0; }

 private:
  using Error = boost::beast::error_code;
  using Name = boost::beast::http::field;
  using Text = boost::beast::string_view;

  void on_request_impl(boost::beast::http::verb verb, Text method, Text target, int version,
                       Error& error) override;
  void on_field_impl(Name name, Text name_text, Text value, Error& error) override;
  void on_header_impl(Error& error) override;
  std::size_t on_body_impl(Text body, Error& error) override;
  void on_chunk_header_impl(std::uint64_t size, Text extensions, Error& error) override;
  std::size_t on_chunk_body_impl(std::uint64_t left, Text body, Error& error) override;
  void on_response_impl(int, Text, int, Error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, Error&) override {}
  void on_finish_impl(Error&) override {}
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(Name name, Text name_text, Text value, Error& error) override {
    on_field_impl(name, name_text, value, error);
  }
#endif

  void take_target(std::string_view target);
  void take_field(Name name, Field field);
  void take_other_field(Field field);
  void take_framing(Name name, std::string_view value);
  void check_head();
  void check_hosts();
  void refuse(std::string detail, Code code = Code::kBadRequest);
  void refuse_body();
  void stop_if_refused(Error& error) const;
  [[nodiscard]] const char* complaint_about(const Error& error) const;
  [[nodiscard]] std::size_t body_bytes_max() const;

  const ServerOptions& limits_;
  const HostPolicy& policy_;
  Request& request_;
  std::vector<Field>* const all_fields_;
  std::optional<Refusal> refusal_;
  // These views end with the call that reads the head.
  std::string_view in_, method_;
  std::optional<std::string_view> host_, origin_, authority_;
  const char* fields_begin_ = nullptr;
  const char* repeated_ = nullptr;  // the complaint about a field that may stand only once
  std::size_t fields_ = 0;
  std::uint64_t chunk_left_ = 0;
  bool has_head_ = false;
  bool has_length_ = false;
  bool expects_continue_ = false;
};

}  // namespace cairn::http
