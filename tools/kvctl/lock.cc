// kvctl lock: runs a command while it holds a lock, or shows who holds one.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/process/child_process.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

using LockClock = std::chrono::steady_clock;

/// All other exit statuses are the command's.
constexpr int kLockFailed = 125;
/// The longest wait of one request.
constexpr std::chrono::milliseconds kLockWaitMax = std::chrono::hours{24};
constexpr std::chrono::milliseconds kRenewPause{100};

std::string lock_path(const Context& context) {
  return "/v1/locks/" + percent_encode(context.arguments[0]);
}

std::string host_and_process() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return host.data() + (":" + std::to_string(::getpid()));
}

/// A lock that this process holds.
class HeldLock {
 public:
  explicit HeldLock(const Context& context)
      : context_(context), ttl_(context.settings.duration("ttl")) {}

  /// Returns an exit status, after saying why, if the lock was not granted.
  std::optional<int> acquire() {
    const Settings& settings = context_.settings;
    const auto wait = settings.given("wait") ? settings.duration("wait") : kLockWaitMax;
    HttpResponse response;
    do {
      const Answer answer = ask_for_lock(wait);
      const bool held = parse_problem(answer.response).code == "lock_held";
      if (held && !settings.given("wait")) continue;
      if (accept_answer(answer, response) != kDone)
        return held ? static_cast<int>(settings.number("conflict-exit-code")) : kLockFailed;
      token_ = json_text(json_object(response.body), "token");
    } while (token_.empty());
    // The grant may have been long on its way, so the time is counted from a renewal.
    if (renew(LockClock::now() + ttl_) == Renewal::kDone && LockClock::now() < limit().terminate_at)
      return std::nullopt;
    return fail(kLockFailed, "the lock was lost before the command began (" + cause() + ")");
  }

  /// Returns the command's exit status. The command and its descendants have ended before the lock
  /// can pass to another, as long as this machine's clock is right.
  int keep_while(ChildProcess& command) {
    auto due = renewed_ + ttl_ / 3;
    for (;;) {
      if (const std::optional<int> status = command.wait_until(due)) {
        if (command.ended_by_limit()) return end(command, "could not be renewed");
        if (release()) return *status;
        return fail(kLockFailed,
                    "the lock was lost while the command ran; that ended with status " +
                        std::to_string(*status));
      }
      const auto give_up = limit().terminate_at;
      const Renewal renewal = renew(give_up);
      if (renewal == Renewal::kLost) return end(command, "was lost");
      if (renewal == Renewal::kDone) {
        command.set_limit(limit());
        due = renewed_ + ttl_ / 3;
      } else if (LockClock::now() < give_up) {
        due = std::min(give_up, LockClock::now() + kRenewPause);
      } else {
        return end(command, "could not be renewed");
      }
    }
  }

  /// Returns when the command must end unless the lock is renewed. SIGKILL comes a little before
  /// the ttl is over, so that it has taken effect by then.
  [[nodiscard]] TimeLimit limit() const {
    return {renewed_ + ttl_ * 4 / 5, renewed_ + ttl_ * 19 / 20};
  }
  [[nodiscard]] std::chrono::milliseconds grace() const { return ttl_ / 5; }
  [[nodiscard]] const std::string& token() const { return token_; }

 private:
  enum class Renewal { kDone, kLost, kUnknown };

  /// Reports a refusal for a limit at once, and repeats the request until `wait` is over.
  [[nodiscard]] Answer ask_for_lock(std::chrono::milliseconds wait) const {
    const Settings& settings = context_.settings;
    Target target(lock_path(context_));
    target.with("ttl", time_parameter(ttl_));
    const std::string who = settings.given("value") ? settings.text("value") : host_and_process();
    const HttpRequest request = write_request("PUT", target.text(), who);
    const auto deadline = LockClock::now() + wait;
    for (bool told = false;;) {
      Answer answer = context_.client.send_within(request, settings.duration("timeout"), wait);
      if (answer.kind != Answer::Kind::kResponse || answer.response.status != 429 ||
          LockClock::now() >= deadline)
        return answer;
      if (!std::exchange(told, true)) say(refusal_text(answer.response) + "; trying again");
      const std::chrono::seconds pause(std::clamp<std::uint64_t>(
          parse_number(answer.response.field("retry-after")).value_or(1), 1, 3600));
      std::this_thread::sleep_until(std::min(deadline, LockClock::now() + pause));
      wait = std::max(std::chrono::ceil<std::chrono::milliseconds>(deadline - LockClock::now()),
                      std::chrono::milliseconds(0));
    }
  }

  Renewal renew(LockClock::time_point deadline) {
    const auto began = LockClock::now();
    const auto time = std::chrono::floor<std::chrono::milliseconds>(deadline - began);
    if (time.count() <= 0) return Renewal::kUnknown;
    const Answer answer = context_.client.send_within(as_holder("PUT"), time);
    if (answer.kind == Answer::Kind::kResponse && answer.response.status < 400) {
      renewed_ = began;
      failure_.clear();
      return Renewal::kDone;
    }
    if (answer.kind == Answer::Kind::kResponse)
      failure_ = refusal_text(answer.response);
    else if (failure_
                 .empty())  // The last try has little time, and its timeout would hide the cause.
      failure_ = answer.error;
    return is_loss(answer) ? Renewal::kLost : Renewal::kUnknown;
  }

  [[nodiscard]] std::string cause() const {
    return failure_.empty() ? "kvctl was stopped or held up for too long" : failure_;
  }

  int end(ChildProcess& command, const std::string& what_happened) const {
    const bool ended = command.end_by(std::min(limit().kill_at, LockClock::now() + grace()));
    return fail(kLockFailed, "the lock " + what_happened + " (" + cause() + "); " +
                                 (ended ? "the command was ended"
                                        : "some processes of the command could not be killed"));
  }

  /// Returns false if the lock was no longer this holder's.
  bool release() {
    const bool surely_held = LockClock::now() < renewed_ + ttl_;
    const Answer answer = context_.client.send(as_holder("DELETE"));
    if (is_loss(answer)) return false;
    if (answer.kind == Answer::Kind::kResponse && answer.response.status < 400) return true;
    say("warning: the lock could not be given back; it ends when its ttl is over");
    return surely_held;
  }

  [[nodiscard]] HttpRequest as_holder(const char* method) const {
    return write_request(method, Target(lock_path(context_)).with("token", token_).text(), "");
  }
  static bool is_loss(const Answer& answer) {
    return parse_problem(answer.response).code == "lock_lost";
  }

  const Context& context_;
  const std::chrono::milliseconds ttl_;
  std::string token_;
  LockClock::time_point renewed_;  // when the last renewal that succeeded was begun
  std::string failure_;            // why the renewals since then have failed
};

int show_holder(const Context& context) {
  HttpResponse response;
  if (exchange(context, {"GET", lock_path(context), {}, ""}, response) != kDone) return kLockFailed;
  const auto lock = json_object(response.body);
  const bool held = json_text(lock, "held") == "true";
  const std::string holder = json_bytes(lock, "value").value_or("");
  TextTable table({"HOLDER", "TOKEN", "REMAINING", "WAITING"});
  table.add({held ? printable(holder) : "(nobody)", held ? json_text(lock, "token") : "-",
             held ? rough_seconds_text(lock, "remaining") : "-", json_text(lock, "waiting")});
  return show(context, response, holder, table);
}

int run_under_lock(const Context& context) {
  if (context.arguments.size() == 1) return show_holder(context);
  if (context.settings.given("conflict-exit-code") && !context.settings.given("wait"))
    return fail(kLockFailed, "--conflict-exit-code needs --wait; --wait 0s gives up at once");
  HeldLock lock(context);
  if (const std::optional<int> status = lock.acquire()) return *status;
  ChildProcess command({.words = {context.arguments.begin() + 1, context.arguments.end()},
                        .variables = {{"CAIRN_LOCK_TOKEN", lock.token()},
                                      {"CAIRN_FENCE", context.arguments[0] + "=" + lock.token()}},
                        .ends_leftovers = !context.settings.on("keep-background"),
                        .grace = lock.grace(),
                        .limit = lock.limit()});
  if (!command.failure().empty()) fail(kLockFailed, command.failure());
  return die_if_interrupted(lock.keep_while(command));
}

}  // namespace

Verb lock_verb() {
  Setting wait = time_flag("wait", "", "give up if the lock is not free within this time");
  wait.fallback_comment = "no limit";
  return {
      .name = "lock",
      .arguments = "NAME [-- COMMAND...]",
      .summary = "run a command under a lock, or show the holder",
      .example =
          "kvctl lock nightly -- ./report.sh\n"
          "  kvctl lock stock -- sh -c 'kvctl put stock 7 --fence \"$CAIRN_FENCE\"'",
      .arguments_min = 1,
      .arguments_max = SIZE_MAX,
      .settings = {time_flag("ttl", "10s", "how long the lock outlives this process"), wait,
                   text_flag("value", "TEXT", "what others see of the holder; HOST:PID if none"),
                   number_flag("conflict-exit-code", "N", std::to_string(kLockFailed),
                               "the exit status if the lock is still held by another after --wait",
                               0, 255),
                   switch_flag("keep-background",
                               "what the command leaves running goes on, without the lock")},
      .run = run_under_lock,
      .usage_status = kLockFailed};
}

}  // namespace cairn::tools::ctl
