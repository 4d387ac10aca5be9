// The hosts of this process whose close has begun. A host that outlasts stop() still holds its
// directory's lock, and the next open() of that directory waits for it.
#pragma once

#include <memory>
#include <string>

namespace cairn::kv {

class Host;

void note_closing(const std::shared_ptr<Host>& host);
/// Waits for the closing hosts that hold this directory, for a minute at most.
void await_closing(const std::string& directory);

}  // namespace cairn::kv
