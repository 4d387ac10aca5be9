// What a program says to people: lines on stderr that never wait for whoever reads them.
#pragma once

#include <string>
#include <string_view>

#include "tools/lib/output/line_sink.h"

namespace cairn::tools {

/// This process's stderr. At the end of the process its readers get a second to take what is left.
[[nodiscard]] LineSink& standard_error();

/// A line on stderr; the line end is added.
void say(const std::string& line);

/// `error: TEXT` on stderr, in one line whatever the text quotes. Returns `status`.
int fail(int status, const std::string& text);

/// Writes bytes to stdout as they are, behind what was said on stderr: the two are often one
/// terminal. Waits for its reader. False: they could not be written.
[[nodiscard]] bool print(std::string_view bytes);

}  // namespace cairn::tools
