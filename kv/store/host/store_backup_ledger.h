// Lets a backup's `ship` function write a line to the log of its store. Any thread may call it.
#pragma once

#include <string>

#include "cairn/kv/store.h"

namespace cairn::kv {

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event);

}  // namespace cairn::kv
