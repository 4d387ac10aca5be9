// Lets a program's `ship` write to the log of its store's backups. Any thread may call it.
#pragma once

#include <string>

#include "cairn/kv/store.h"

namespace cairn::kv {

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event);

}  // namespace cairn::kv
