#include "tools/kvctl/watch_command.h"

#include <cstddef>
#include <optional>

#include "tools/kvctl/kvctl.h"
#include "tools/lib/process/child_process.h"

namespace cairn::tools::ctl {
namespace {

constexpr std::size_t kVariableBytesMax = 100'000;  // Linux refuses a variable of 128 KiB

std::optional<std::string> as_variable(const std::string& name, const std::string& bytes) {
  if (bytes.size() <= kVariableBytesMax && !bytes.contains('\0')) return bytes;
  say("warning: " + name + " is unset, since a variable cannot hold a zero byte or so much text");
  return std::nullopt;
}

}  // namespace

// Keys and values reach the command as data, never as a part of its text.
bool run_watch_command(const std::string& command, const KeyChange& change) {
  ChildProcess child({{"/bin/sh", "-c", command},
                      {{"CAIRN_EVENT", change.event},
                       {"CAIRN_KEY", as_variable("CAIRN_KEY", change.key)},
                       {"CAIRN_VALUE", as_variable("CAIRN_VALUE", change.value)},
                       {"CAIRN_REVISION", change.revision}},
                      change.value});
  if (!child.failure().empty()) throw WatchEnded(fail(kRefused, child.failure()));
  const int status = child.wait();
  if (const int signal = ChildProcess::signal_passed_on())
    throw WatchEnded(die_if_interrupted(128 + signal));
  if (status != 0)
    say("the command ended with status " + std::to_string(status) + " at revision " +
        change.revision);
  return status == 0;
}

}  // namespace cairn::tools::ctl
