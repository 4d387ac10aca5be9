// One struct for each kind of call. An AuthorizedCall describes the struct to the gate, runs it,
// and runs it again if rights have changed meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/codec/command.h"
#include "kv/command/requests/traits.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/access/principal.h"
#include "kv/node/replica/read/partitions_view.h"
#include "kv/node/replica/read/scans.h"

namespace cairn::kv {

struct Services;

/// What the gate has found out about a caller. It is valid only during the function call that
/// receives it.
struct AuthContext {
  const Caller& who;
  AuthStamp auth_stamp{};
  /// The user whose rights restrict the call, or null if the caller may do everything.
  std::shared_ptr<const Principal> user{};
};

/// The default members of a call. Each kind of call hides those that it needs to change.
struct CallDefaults {
  /// Whether a read is repeated after a change of rights, because the rights select what it reads.
  static constexpr bool kReadsAgain = false;

  [[nodiscard]] static raft::GroupId group_read() { return PolicyCopy::kAllGroups; }
  /// Returns how long the call asks to wait beyond its timeout.
  [[nodiscard]] static Micros wait() { return Micros{0}; }
  /// Returns the part of wait() that is left after allow().
  [[nodiscard]] static Micros wait_left() { return Micros{0}; }
  /// Says whether the call itself handles keys that change partition, and so must not be retried.
  [[nodiscard]] static bool follows_keys() { return false; }
  /// Runs once, before a call that may be made several times.
  static void prepare(Services& /*parts*/) {}
  /// Removes from a result what the user may not see. Returns false if the call must run again.
  template <class T>
  [[nodiscard]] static bool conclude(const Principal& /*user*/, T& /*result*/, Micros /*waited*/) {
    return true;
  }
};

/// Returns the group of the command's first key, or that of `partition` if it names no keys.
[[nodiscard]] raft::GroupId group_for(const Command& command, std::uint32_t partition,
                                      const Routes& routes);

// In each call below, `run` consumes the call. `allow` prepares a repeat: it sets the time that is
// left to wait, and the timeout on top of that.

struct CommandCall : CallDefaults {
  using Value = Answer;
  Command command;
  std::uint32_t partition = 0;
  Timeout timeout{};

  [[nodiscard]] static PolicyCheck policy_check() { return PolicyCheck::kEntry; }
  [[nodiscard]] Intent intent() const;
  void run(Services& parts, const AuthContext& pass, Callback<Answer>&& done);
  void allow(Micros /*wait*/, Timeout left) { timeout = left; }
  [[nodiscard]] static bool conclude(const Principal& user, Answer& answer, Micros waited);
};

/// A prefix delete. `command` is its first step.
struct PrefixCall : CommandCall {
  using Value = RemovePrefixResult;
  PrefixPass progress{};

  void run(Services& parts, const AuthContext& pass, Callback<Value>&& done);
  [[nodiscard]] bool conclude(const Principal& user, Value& result, Micros waited) const;
};

struct GetCall : CallDefaults {
  using Value = ReadResult;
  std::string key;
  ReadOptions options;
  raft::GroupId group = 0;

  [[nodiscard]] static PolicyCheck policy_check() { return PolicyCheck::kRead; }
  [[nodiscard]] raft::GroupId group_read() const { return group; }
  [[nodiscard]] Intent intent() const;
  void run(Services& parts, const AuthContext& pass, Callback<Value>&& done);
  void allow(Micros /*wait*/, Timeout left) { options.timeout = left; }
};

struct ScanCall : CallDefaults {
  using Value = ScanResult;
  static constexpr bool kReadsAgain = true;
  ScanOptions options;

  [[nodiscard]] static PolicyCheck policy_check() { return PolicyCheck::kRead; }
  [[nodiscard]] Intent intent() const;
  void run(Services& parts, const AuthContext& pass, Callback<Value>&& done);
  void allow(Micros /*wait*/, Timeout left) { options.read.timeout = left; }
};

struct ViewCall : CallDefaults {
  using Value = std::shared_ptr<const PartitionsView>;
  ReadOptions options;

  [[nodiscard]] static PolicyCheck policy_check() { return PolicyCheck::kRead; }
  [[nodiscard]] Intent intent() const;
  void run(Services& parts, const AuthContext& pass, Callback<Value>&& done) const;
  void allow(Micros /*wait*/, Timeout left) { options.timeout = left; }
};

struct RequestCall : CallDefaults {
  using Value = Reply;
  Request request;
  Micros first_wait{0};  // wait_of() the original request

  [[nodiscard]] PolicyCheck policy_check() const { return policy_check_of(request); }
  [[nodiscard]] Micros wait() const { return first_wait; }
  [[nodiscard]] Micros wait_left() const {
    return std::clamp(wait_of(request), {},
                      std::chrono::ceil<std::chrono::milliseconds>(first_wait));
  }
  [[nodiscard]] Intent intent() const { return intent_of(request); }
  [[nodiscard]] bool follows_keys() const;
  void prepare(Services& parts);
  void run(Services& parts, const AuthContext& pass, Callback<Reply>&& done);
  void allow(Micros wait, Timeout left);
  [[nodiscard]] bool conclude(const Principal& user, Reply& reply, Micros waited);
};

}  // namespace cairn::kv
