// A list of the hosts in this process that have begun to close. Store::stop() waits only a few
// seconds, so on a slow disk a host may go on closing afterwards, and still hold its directory's
// lock. The next open() of that directory finds the host here and waits for it, instead of failing.
#pragma once

#include <memory>
#include <string>

namespace cairn::kv {

class Host;

void note_closing(const std::shared_ptr<Host>& host);
/// Waits for the closing hosts that hold this directory, for a minute at most.
void await_closing(const std::string& directory);

}  // namespace cairn::kv
