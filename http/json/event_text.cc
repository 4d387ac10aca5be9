#include "http/json/event_text.h"

#include "http/json/render.h"
#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::http {
namespace {

// JSON escapes every line break, so the data of an event is always one line.
void open_event(std::string& out, std::string_view cursor, std::string_view name) {
  if (!cursor.empty()) {
    out += "id: ";
    append_base64url(out, cursor);
    out += '\n';
  }
  out += "event: ";
  out += name;
  out += "\ndata: {";
}

}  // namespace

void append_event(std::string& out, const kv::Event& event, bool with_previous, bool more) {
  const kv::Item& item = event.item;
  const bool put = event.kind == kv::Event::Kind::kPut;
  open_event(out, event.cursor, put ? "put" : "delete");
  append_item_members(out, item, put);
  out += ",\"revision\":";
  append_number(out, item.mod_revision);
  if (event.expired) out += ",\"reason\":\"expired\"";
  if (more) out += ",\"more\":true";
  if (with_previous) {
    out += ",\"prev\":";
    append_item_or_null(out, event.previous);
  }
  out += "}\n\n";
}

void append_progress(std::string& out, const kv::EventBatch& batch) {
  open_event(out, batch.cursor, "progress");
  out += "\"revision\":";
  append_number(out, batch.revision);
  append_filtered(out, batch.filtered);
  out += "}\n\n";
}

void append_compacted(std::string& out, kv::Revision oldest) {
  open_event(out, {}, "compacted");
  out += "\"oldest_revision\":";
  append_number_or_null(out, oldest);
  out += "}\n\n";
}

void append_comment(std::string& out, std::string_view text) {
  out += ": ";
  out += text;
  out += "\n\n";
}

}  // namespace cairn::http
