// Heads that repeat earlier ones of their connection read as if each stood alone.
#include "http/wire/known_head.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "http/routing/router.h"
#include "http/wire/request_reader.h"

namespace cairn::http {
namespace {

using Event = RequestReader::Event;

const std::string kPut = "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 12\r\n\r\n";
const std::string kGet = "GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n";

class KnownHeadTest : public testing::Test {
 protected:
  [[nodiscard]] KnownHead known(const std::string& head, const Request& request = {}) const {
    KnownHead known;
    const HeadVerdict verdict = check_head(head, limits_, policy_);
    EXPECT_FALSE(verdict.refusal) << head;
    known.learn(head, verdict.head, request, limits_);
    return known;
  }
  [[nodiscard]] static std::string with(std::string text, const std::string& from,
                                        const std::string& to) {
    return text.replace(text.find(from), from.size(), to);
  }

  ServerOptions limits_;
  HostPolicy policy_{{}, {}};
};

TEST_F(KnownHeadTest, OtherTargetAndLength_AreRead) {
  const std::string next = with(with(kPut, "/a ", "/b%20c?prev "), "12", "345678");
  const std::string stream = next + "body";
  const auto put = known(kPut).repeated_by(stream, limits_);
  ASSERT_TRUE(put);
  EXPECT_EQ(put->size, next.size());
  EXPECT_EQ(put->target, "/v1/kv/b%20c?prev");
  EXPECT_EQ(put->content_length, 345'678u);
  const auto get = known(kGet).repeated_by(kGet + kPut, limits_);
  ASSERT_TRUE(get);
  EXPECT_EQ(get->size, kGet.size());
  EXPECT_EQ(get->content_length, 0u);
}

TEST_F(KnownHeadTest, AnythingElse_IsNoRepeat) {
  const KnownHead put = known(kPut);
  for (const std::string& other :
       {kGet, with(kPut, "PUT", "GET"), with(kPut, "1.1", "1.0"), with(kPut, "localhost", "evil"),
        with(kPut, "/v1", "http://localhost/v1"), with(kPut, "/a ", "/a# "),
        with(kPut, "/a ", "/\x7f "), with(kPut, "12", "012"), with(kPut, "12", ""),
        with(kPut, "12", "+12"), with(kPut, "12", "12 "), with(kPut, "12", "1048577"),
        with(kPut, "12", "18446744073709551617"), with(kPut, "\r\n\r\n", "\r\nX: y\r\n\r\n"),
        with(kPut, "/a", "/" + std::string(limits_.target_bytes_max, 'a'))}) {
    EXPECT_FALSE(put.repeated_by(other, limits_)) << other;
  }
  for (std::size_t n = 0; n < kPut.size(); ++n)
    EXPECT_FALSE(put.repeated_by(kPut.substr(0, n), limits_)) << n;
}

TEST_F(KnownHeadTest, HeadsThatSayMore_AreNotKept) {
  Request conditional;
  conditional.fields.if_match = "\"5\"";
  EXPECT_FALSE(known(kPut, conditional).repeated_by(kPut, limits_));
  // Its Host was not judged: the target's own outweighed it.
  const std::string other = with(kGet, "localhost", "evil");
  EXPECT_FALSE(known(with(other, "/v1", "http://localhost/v1")).repeated_by(other, limits_));
  for (const char* line :
       {"Connection: close", "Expect: 100-continue", "Origin: http://localhost"}) {
    const std::string head = with(kPut, "\r\n\r\n", "\r\n" + std::string(line) + "\r\n\r\n");
    EXPECT_FALSE(known(head).repeated_by(head, limits_)) << head;
  }
}

/// All that a reader makes of the request in front of `text`.
std::string reading(RequestReader& reader, const std::string& text) {
  const RequestReader::Step step = reader.next(text);
  std::string seen = std::to_string(static_cast<int>(step.event)) + " after " +
                     std::to_string(step.consumed) + ": ";
  if (step.event == Event::kRefused) return seen + reader.refusal().detail;
  if (step.event != Event::kRequest) return seen;
  const Request r = reader.take();
  const auto text_of = [](const std::optional<std::string>& field) { return field.value_or("-"); };
  return seen + label(r.method) + (r.keep_alive ? " " : " close ") + (r.http_1_0 ? "1.0 " : "") +
         r.target + " from " + r.origin + " if " + text_of(r.fields.if_match) +
         text_of(r.fields.if_none_match) + " key " + text_of(r.fields.idempotency_key) + " sees " +
         text_of(r.fields.min_revision) + " has " + r.body;
}

TEST_F(KnownHeadTest, MutatedRepeats_ReadAsIfEachStoodAlone) {
  std::uint64_t seed = 20'261'218;
  if (const char* text = std::getenv("CAIRN_SEED")) seed = std::strtoull(text, nullptr, 10);
  SCOPED_TRACE("CAIRN_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  const auto below = [&random](std::size_t n) { return static_cast<std::size_t>(random() % n); };
  const std::vector<std::string> heads = {
      kPut,
      kGet,
      with(kPut, "localhost", "127.0.0.1:80"),
      with(kPut, ": 12\r\n", ":\t12 \r\n"),
      with(kPut, "Content-Length: 12", "Transfer-Encoding: chunked"),
      with(kPut, "\r\n\r\n", "\r\nIdempotency-Key: k\r\n\r\n")};
  const std::vector<std::string> pieces = {" ", "/",    "\r\n", "0", "7",      "?",
                                           "#", "\x80", "%",    ":", "\r\n\r", "HTTP/1.1"};
  auto connection = std::make_unique<RequestReader>(limits_, policy_);
  int repeats = 0;
  for (int round = 0; round < 100'000; ++round) {
    std::string text = heads[below(heads.size())];
    if (below(3) != 0) text.insert(below(text.size()), pieces[below(pieces.size())]);
    if (below(8) == 0) text.erase(below(text.size()), 1 + below(3));
    text += "0123456789ab0123456789ab";
    RequestReader alone(limits_, policy_);
    const std::string expected = reading(alone, text);
    ASSERT_EQ(reading(*connection, text), expected) << "round " << round << ":\n" << text;
    if (alone.phase() == RequestReader::Phase::kIdle)
      ++repeats;
    else  // refused, or in the middle of a request
      connection = std::make_unique<RequestReader>(limits_, policy_);
  }
  EXPECT_GT(repeats, 10'000);
}

}  // namespace
}  // namespace cairn::http
