// Chunked bodies, with their extensions and trailers.
#include <gtest/gtest.h>

#include "http/wire/request_reader.h"

namespace cairn::http {
namespace {

enum class Result { kMore, kDone, kMalformed, kTooLarge, kTooMuchBeside, kHeadField };

struct Read {
  Result result;
  std::string body;
  std::string rest;
};

Result result_of(const Refusal& refusal) {
  if (refusal.code == Code::kTooLarge) return Result::kTooLarge;
  if (refusal.code == Code::kHeaderTooLarge) return Result::kTooMuchBeside;
  EXPECT_EQ(refusal.code, Code::kBadRequest);
  return refusal.detail.contains("in the head") ? Result::kHeadField : Result::kMalformed;
}

// In pieces of `piece` bytes.
Read read(std::string_view text, std::size_t piece) {
  ServerOptions limits;
  limits.body_bytes_max = 100;
  const HostPolicy policy({}, {});
  RequestReader reader(limits, policy);
  (void)reader.next("PUT /k HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n");
  limits.head_bytes_max = 30;
  for (std::size_t begin = 0, end = 0; end < text.size();) {
    end = std::min(end + piece, text.size());
    const RequestReader::Step step = reader.next(text.substr(begin, end - begin));
    begin += step.consumed;
    if (step.event == RequestReader::Event::kRefused) return {result_of(reader.refusal())};
    if (step.event == RequestReader::Event::kRequest)
      return {Result::kDone, reader.take().body, std::string(text.substr(begin))};
  }
  return {Result::kMore};
}

TEST(Chunks, GoodBody_InAnyPieces_IsRead) {
  const std::string text = "5\r\nhello\r\n00a\r\n, world...\r\n0\r\n\r\nGET /";
  for (std::size_t piece = 1; piece <= text.size(); ++piece) {
    const Read r = read(text, piece);
    EXPECT_EQ(r.result, Result::kDone) << piece;
    EXPECT_EQ(r.body, "hello, world...") << piece;
    EXPECT_EQ(r.rest, "GET /") << piece;
  }
  EXPECT_EQ(read("0\r\n\r\n", 9).result, Result::kDone);
}

TEST(Chunks, Malformed_EveryVector_IsRefused) {
  for (const char* text : {"\r\n",
                           "g\r\n",
                           "-1\r\n",
                           "+1\r\n",
                           " 1\r\n",
                           "1 \r\n",
                           "0x1\r\n",
                           "1\n",
                           "1\r\r\n",
                           "1;\r\n",
                           "1;a=b\r\nxy",
                           "1;a=b;\r\n",
                           "1;=b\r\n",
                           "1;a=\r\n",
                           "1;a=\"b\r\n\"\r\n",
                           "1;a=b \r\n",
                           "1;a\n",
                           "1;a\rb\r\n",
                           "1;a\x01\r\n",
                           "1 a\r\n",
                           "1\r\nxy\r\n",
                           "1\r\nx\n",
                           "1\r\nx\rZ",
                           "1\r\nx0\r\n",
                           "00000000\r\n",
                           "FFFFFFFFF\r\n",
                           "10000000000000001\r\n",
                           "0\r\nX\r\n\r\n",
                           "0\r\nX : y\r\n\r\n",
                           "0\r\n X: y\r\n\r\n",
                           "0\r\nX: y\n\r\n",
                           "0\r\n: y\r\n\r\n",
                           "0\r\nX: y\r\n z\r\n\r\n",
                           "1;a=\"b\nc\"\r\nx\r\n0\r\n\r\n",
                           "hello",
                           "0\r\n\n",
                           "0\r\n\r\r"}) {
    EXPECT_EQ(read(text, 64).result, Result::kMalformed) << text;
    EXPECT_EQ(read(text, 1).result, Result::kMalformed) << text;
  }
}

TEST(Chunks, ExtensionsAndTrailers_AreDropped) {
  for (const char* text :
       {"1;a\r\nx\r\n0\r\n\r\n+", "1;a=b\r\nx\r\n0;c\r\n\r\n+",
        "1 ; a = \"\\\";\" ;b\r\nx\r\n0\r\n\r\n+", "1\r\nx\r\n0\r\nX: y\r\nEtag:\r\n\r\n+"}) {
    for (const std::size_t piece : {1, 2, 3, 64}) {
      const Read r = read(text, piece);
      EXPECT_EQ(r.result, Result::kDone) << text;
      EXPECT_EQ(r.body, "x") << text;
      EXPECT_EQ(r.rest, "+") << text;
    }
  }
}

// A reader that merges trailers into the head would take them for framing or conditions.
TEST(Chunks, Trailers_ThatBelongIntoTheHead_AreRefused) {
  for (const char* name :
       {"Content-Length", "transfer-encoding", "Host", "If-Match", "if-none-match",
        "Idempotency-Key", "Content-Range", "Authorization", "Range"}) {
    EXPECT_EQ(read("0\r\n" + std::string(name) + ": 1\r\n\r\n", 64).result, Result::kHeadField)
        << name;
  }
}

TEST(Chunks, ExtensionsAndTrailers_TogetherAreBounded) {
  EXPECT_EQ(read("1;" + std::string(29, 'a') + "\r\nx\r\n0\r\n\r\n", 7).result, Result::kDone);
  EXPECT_EQ(read("1;" + std::string(30, 'a'), 7).result, Result::kTooMuchBeside);
  EXPECT_EQ(read("0\r\nX: " + std::string(28, 'a'), 7).result, Result::kTooMuchBeside);
  EXPECT_EQ(read("0\r\nX: " + std::string(28, 'a') + "\r\n\r\n", 99).result,
            Result::kTooMuchBeside);
  std::string many;
  for (int i = 0; i < 8; ++i) many += "1;aaa\r\nx\r\n";
  EXPECT_EQ(read(many, 7).result, Result::kTooMuchBeside);
}

TEST(Chunks, BodyOverTheLimit_IsRefusedAtTheSizeLine) {
  EXPECT_EQ(read("64\r\n", 64).result, Result::kMore);
  EXPECT_EQ(read("65\r\n", 64).result, Result::kTooLarge);
  EXPECT_EQ(read("fffffff\r\n", 64).result, Result::kTooLarge);
  EXPECT_EQ(read("2\r\nab\r\n63\r\n", 64).result, Result::kTooLarge);
}

}  // namespace
}  // namespace cairn::http
