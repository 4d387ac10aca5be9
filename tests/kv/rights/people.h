// A store with access control on, and a person for each right.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/auth.h"
#include "cairn/kv/store.h"
#include "cairn/kv/test_cluster.h"

namespace cairn::kv::rights {

/// What a request needs, and what a person has: rights on "app/", but kAdmin on all keys.
enum Right : std::uint8_t {
  kNothing = 0,
  kUser = 1,  // valid credentials
  kRead = 2 | kUser,
  kWrite = 4 | kUser,
  kLease = 8 | kUser,
  kAdmin = 16 | kUser,
};

struct Person {
  std::string name;
  unsigned rights = kNothing;
  std::string token{};

  /// Returns the refusal that this person is due, if any.
  [[nodiscard]] std::optional<Errc> due(unsigned needs) const {
    if ((rights & needs) == needs) return std::nullopt;
    return rights == kNothing ? Errc::kUnauthenticated : Errc::kForbidden;
  }
  [[nodiscard]] bool reads() const { return !due(kRead); }
};

/// Only a person with kRead may ever see these.
inline constexpr const char* kHiddenKey = "app/hidden-name";
inline constexpr const char* kHiddenValue = "hidden-value";

class People : public testing::Test {
 protected:
  using Action = AuthRequest::Action;

  void SetUp() override {
    cluster_.emplace(TestCluster::start(1, [](Options& options) {
                       options.limits.failed_logins_per_second = 0;
                     }).value());
    store().auth({.action = Action::kInit}).value();
    people_ = {{"stranger"}, {"guesser", kNothing, "cairn_1_guessed"}};
    add("revoked", kNothing, {"", true, true, true, true});
    revoke(people_.back());
    add("nobody", kUser, {.prefix = "other/", .read = true, .write = true, .admin = true});
    add("reader", kRead, {.prefix = "app/", .read = true});
    add("writer", kWrite, {.prefix = "app/", .write = true});
    add("leaser", kLease, {.prefix = "app/", .lease = true});
    add("operator", kAdmin, {.admin = true});
    add("editor", kRead | kWrite, {.prefix = "app/", .read = true, .write = true});
    add("owner", kRead | kWrite | kLease, {"app/", true, true, true});
    add("root", kRead | kWrite | kLease | kAdmin, {"", true, true, true, true});
  }

  Store& store() { return cluster_->node(1); }
  std::string native_door() { return cluster_->client_endpoints().front(); }
  const std::vector<Person>& people() { return people_; }
  const Person& person(const std::string& name) {
    for (const Person& known : people_)
      if (known.name == name) return known;
    return people_.front();
  }

  /// Puts what the requests look for, and returns a lease to which the hidden key is attached.
  LeaseId furnish() {
    const LeaseId lease = store().grant_lease(std::chrono::minutes{5}, kHiddenKey).value().id;
    store().put(kHiddenKey, kHiddenValue, {.lease = lease}).value();
    store().put("app/key", kHiddenValue).value();
    return lease;
  }
  void revoke(const Person& whose) {
    const auto listed = store().auth({.action = Action::kListTokens, .name = whose.name}).value();
    store().auth({.action = Action::kRevokeToken, .token_id = listed.tokens.at(0).id}).value();
  }

 private:
  void add(const std::string& name, unsigned rights, Grant grant) {
    store()
        .auth({.action = Action::kPutRole,
               .name = name,
               .grants = {std::move(grant)},
               .all_keys = true})
        .value();
    store().auth({.action = Action::kPutUser, .name = name, .roles = {name}}).value();
    const Secret token =
        store().auth({.action = Action::kCreateToken, .name = name}).value().secret;
    people_.push_back({name, rights, std::string(token.reveal())});
  }

  std::optional<TestCluster> cluster_;
  std::vector<Person> people_;
};

}  // namespace cairn::kv::rights
