// A simulated cluster with access control on, and small verbs for its administrator and users.
#pragma once

#include <gmock/gmock.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/auth.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {

using AuthAction = AuthRequest::Action;

inline Caller showing(Credentials credentials) {
  return {.kind = Caller::Kind::kGuest, .login = std::make_shared<Login>(std::move(credentials))};
}

inline Caller stranger() {
  return showing({});
}

/// Returns "ok", or the error's name and detail.
template <class T>
std::string told(const Result<T>& result) {
  return result ? "ok" : std::string(name(result.error().code)) + ": " + result.error().detail;
}

/// Matches what told() returns.
inline auto refused(const char* code, const char* words = "") {
  return testing::AllOf(testing::StartsWith(code), testing::HasSubstr(words));
}

/// `rights` has the first letters of read, write, lease and admin.
inline Grant on(std::string prefix, const std::string& rights) {
  const auto has = [&rights](char letter) { return rights.find(letter) != std::string::npos; };
  return {std::move(prefix), has('r'), has('w'), has('l'), has('a')};
}

class GuardedStory : public Story {
 public:
  explicit GuardedStory(std::uint64_t seed, std::size_t nodes = 3, std::uint32_t partitions = 1)
      : Story(
            Story::options(seed, nodes, [partitions](Options& o) { o.partitions = partitions; })) {}

  /// Starts the cluster and turns access control on.
  bool open() {
    if (!up() || !at_level()) return false;
    world.run_for(seconds{1});
    const auto first = as(stranger(), 1, AuthRequest{.action = AuthAction::kInit});
    EXPECT_EQ(told(first), "ok");
    if (first) admin = showing({.token = first->secret});
    return first.has_value();
  }

  template <class Asked>
  Result<typename Asked::Reply> as(const Caller& who, NodeId at, Asked asked) {
    return finish(world.request(at, std::move(asked), who));
  }
  Result<AuthState> try_change(AuthRequest asked, NodeId at = 1) {
    return as(admin, at, std::move(asked));
  }
  AuthState change(AuthRequest asked, NodeId at = 1) {
    const Result<AuthState> state = try_change(std::move(asked), at);
    EXPECT_EQ(told(state), "ok");
    return state ? *state : AuthState();
  }
  void set_rights(const std::string& user, std::vector<Grant> grants, NodeId at = 1) {
    change({.action = AuthAction::kPutRole, .name = user, .grants = std::move(grants)}, at);
  }
  /// Adds a user with a role of the same name, and returns it with a token.
  Caller add_user(const std::string& user, std::vector<Grant> grants, Ttl ttl = {}) {
    set_rights(user, std::move(grants));
    change({.action = AuthAction::kPutUser, .name = user, .roles = {user}});
    return showing(
        {.token = change({.action = AuthAction::kCreateToken, .name = user, .ttl = ttl}).secret});
  }
  void remove_user(const std::string& user, NodeId at = 1) {
    change({.action = AuthAction::kRemoveUser, .name = user}, at);
  }

  std::string put_as(const Caller& who, NodeId at, const std::string& key,
                     WriteOptions options = {}) {
    return told(finish(world.put(at, key, "v", std::move(options), who)));
  }
  /// Returns the value, "-" if there is none, or the refusal.
  std::string get_as(const Caller& who, NodeId at, const std::string& key,
                     ReadOptions options = {}) {
    const auto read = finish(world.get(at, key, std::move(options), who));
    return !read ? told(read) : read->item ? read->item->value : "-";
  }
  /// Makes a call of the node whose result is of no interest.
  template <class T, class Begin>
  Result<bool> outcome(NodeId at, Begin begin) {
    return finish(world.call<bool>(at, [begin](Node& node, const Callback<bool>& done) {
      begin(node, Callback<T>([done](const Result<T>& result) {
              done(result ? Result<bool>(true) : Result<bool>(result.error()));
            }));
    }));
  }
  double metric(NodeId at, const std::string& metric_name, const std::string& labels = "") {
    for (const Sample& sample : world.node(at).metrics())
      if (sample.name == metric_name && sample.labels == labels) return sample.value;
    ADD_FAILURE() << "there is no metric " << metric_name;
    return -1;
  }
  /// Returns a key that begins with `prefix` and lives in this partition.
  std::string key_in(std::uint32_t partition, std::string prefix) {
    while (world.node(world.running().front()).ring(prefix).partition != partition) prefix += 'x';
    return prefix;
  }

  Caller admin;
};

}  // namespace cairn::kv::sim
