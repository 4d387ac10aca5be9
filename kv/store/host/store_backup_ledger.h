// Lets the function that ships backup files (BackupPlan::ship) write a line to its store's log. Any
// thread may call it.
#pragma once

#include <string>

#include "cairn/kv/store.h"

namespace cairn::kv {

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event);

}  // namespace cairn::kv
