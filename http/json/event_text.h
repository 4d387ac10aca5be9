// The events of a watch in the format of Server-Sent Events. Pure.
#pragma once

#include <string>
#include <string_view>

#include "cairn/kv/events.h"

namespace cairn::http {

/// Only an event with a cursor gets an `id`. `more` says that its revision has further events.
void append_event(std::string& out, const kv::Event& event, bool with_previous, bool more = false);
/// Says that everything up to the batch's revision has been told.
void append_progress(std::string& out, const kv::EventBatch& batch);
void append_compacted(std::string& out, kv::Revision oldest);
/// Clients skip a comment, but it keeps proxies from closing an idle stream. `text` is one line.
void append_comment(std::string& out, std::string_view text);

}  // namespace cairn::http
