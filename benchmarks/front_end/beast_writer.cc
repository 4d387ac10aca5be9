// Takes the place of Cairn's writer of responses in the program kvd_beast_writer. It writes only
// the fields that a get has, and keeps them on the stack, which is the best case for Beast.
#include <array>
#include <charconv>
#include <memory_resource>

// Beast 1.81 uses std::aligned_storage, which C++23 deprecates.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/http/fields.hpp>
#pragma GCC diagnostic pop

#include "http/wire/response.h"

namespace cairn::http {

void append_response(std::string& out, const Response& response, std::string_view date,
                     bool head_only, bool close) {
  using Field = boost::beast::http::field;
  using Fields = boost::beast::http::basic_fields<std::pmr::polymorphic_allocator<char>>;
  std::array<char, 2048> stack;
  std::pmr::monotonic_buffer_resource memory(stack.data(), stack.size());
  std::array<char, 24> text{'"'};
  const auto number = [&text](std::uint64_t value, bool quoted = false) {
    char* const end = std::to_chars(&text[1], &text.back(), value).ptr;
    *end = '"';
    return quoted ? std::string_view(text.data(), end + 1) : std::string_view(&text[1], end);
  };
  Fields fields(&memory);
  fields.insert(Field::content_length, number(response.body.size()));
  fields.insert(Field::date, date);
  fields.insert(Field::cache_control, response.etag ? "private, no-cache" : "no-store");
  fields.insert(Field::content_type, "application/json");
  if (response.etag) fields.insert(Field::etag, number(*response.etag, true));
  if (response.revision != 0) fields.insert("Cairn-Revision", number(response.revision));
  if (response.orders_writes) fields.insert("Cairn-Ordered-Writes", "true");
  if (response.served) {
    fields.insert("Cairn-Read-Path", kv::name_of(response.served->path));
    if (const auto age = response.served->age) fields.insert("Cairn-Max-Age", number(age->count()));
  }
  if (close) fields.insert(Field::connection, "close");
  const Fields::writer head(fields, 11, static_cast<unsigned>(response.status));
  for (const auto piece : boost::beast::buffers_range(head.get()))
    out.append(static_cast<const char*>(piece.data()), piece.size());
  if (!head_only) out += response.body;
}

}  // namespace cairn::http
