// A server whose fake store keeps every kv::Request until the test answers it.
#pragma once

#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "tests/http/server_fixture.h"

namespace cairn::http {

class RequestTest : public ServerTest {
 protected:
  /// Sends a request on a new connection, and does not wait for the answer.
  [[nodiscard]] Client begin(std::string_view method, std::string_view target,
                             std::string_view body = {}, std::string_view fields = {}) const {
    Client connection = client();
    connection.send(request(method, target, body, fields));
    return connection;
  }

  /// Waits until the store has exactly this many requests.
  void await_asked(std::size_t n) {
    const auto deadline = Clock::now() + std::chrono::seconds(10);
    while (asked_now() != n)
      if (Clock::now() > deadline) throw std::runtime_error("the store is not asked as expected");
  }
  [[nodiscard]] std::size_t asked_now() {
    std::size_t n = 0;
    on_loop([&n](FakeBackend& b) { n = b.asked.size(); });
    return n;
  }

  /// Waits for the store's one request, answers it, and returns it.
  template <class Question>
  Question answer(kv::Result<kv::Reply> result) {
    await_asked(1);
    kv::Request question;
    on_loop([&](FakeBackend& b) {
      question = b.asked.front().request;
      b.reply(std::move(result));
    });
    return std::get<Question>(question);
  }

  /// Expects a 400 whose detail has `name`, and that the store was not asked.
  void expect_named(const std::string& bytes, std::string_view name) {
    const std::size_t before = calls().size();
    const Answer refused = ask(bytes);
    EXPECT_EQ(code_of(refused), "bad_request") << bytes;
    EXPECT_NE(member(refused, "detail").find(name), std::string::npos) << bytes << refused.body;
    EXPECT_EQ(calls().size(), before) << bytes;
  }
};

}  // namespace cairn::http
