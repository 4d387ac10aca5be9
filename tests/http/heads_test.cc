// Heads that desynchronise parsers are refused, and those of browsers and tools are not.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "http/wire/request_reader.h"

namespace cairn::http {
namespace {

class HeadCheck : public testing::Test {
 protected:
  ServerOptions limits_;
  HostPolicy policy_{{"db.example"}, {"https://ui.example:8443"}};

  struct HeadVerdict {
    Request head;  // with as much of its body as the bytes have
    std::optional<Refusal> refusal;
    bool invites_body = false;
  };

  /// The bytes arrive in pieces of the given size.
  HeadVerdict verdict_in_pieces(std::string_view bytes, std::size_t piece) {
    RequestReader reader(limits_, policy_);
    RequestReader::Step step;
    std::size_t begin = 0;
    for (std::size_t end = 0; end < bytes.size() && step.event == RequestReader::Event::kMore;) {
      end = std::min(end + piece, bytes.size());
      step = reader.next(bytes.substr(begin, end - begin));
      begin += step.consumed;
    }
    if (step.event == RequestReader::Event::kRefused) return {{}, reader.refusal()};
    if (reader.phase() != RequestReader::Phase::kBody)
      return {{}, Refusal{Code::kInternal, "not complete"}};
    return {reader.take(), {}, step.event == RequestReader::Event::kContinue};
  }

  /// It must not depend on how the bytes arrive.
  HeadVerdict verdict(const std::string& bytes) {
    HeadVerdict whole = verdict_in_pieces(bytes, bytes.size());
    const auto code_of = [](const HeadVerdict& v) {
      return v.refusal.value_or(Refusal{Code::kInternal}).code;
    };
    for (const std::size_t piece : {1, 7})
      EXPECT_EQ(code_of(verdict_in_pieces(bytes, piece)), code_of(whole)) << bytes.substr(0, 200);
    return whole;
  }

  std::string code(const std::string& bytes) {
    const HeadVerdict v = verdict(bytes);
    return v.refusal ? problem_row(v.refusal->code).name : "fine";
  }

  // A head with these lines beside request line and Host.
  static std::string head(const std::string& lines) {
    return "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\n" + lines + "\r\n";
  }
};

struct Vector {
  const char* what;
  std::string bytes;
};

TEST_F(HeadCheck, Desync_EveryVector_IsBadRequest) {
  const std::string get = "GET / HTTP/1.1\r\n";
  const std::string host = "Host: localhost\r\n";
  const std::vector<Vector> vectors = {
      {"TE and CL", head("Transfer-Encoding: chunked\r\nContent-Length: 5\r\n")},
      {"CL and TE", head("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n")},
      {"two CL that differ", head("Content-Length: 5\r\nContent-Length: 6\r\n")},
      {"two CL that agree", head("Content-Length: 5\r\nContent-Length: 5\r\n")},
      {"CL list", head("Content-Length: 5, 5\r\n")},
      {"CL with sign", head("Content-Length: +5\r\n")},
      {"CL negative", head("Content-Length: -1\r\n")},
      {"CL hex", head("Content-Length: 0x5\r\n")},
      {"CL with letters", head("Content-Length: 5a\r\n")},
      {"CL empty", head("Content-Length: \r\n")},
      {"CL of 2^64 + 5", head("Content-Length: 18446744073709551621\r\n")},
      {"CL of 40 digits", head("Content-Length: " + std::string(40, '9') + "\r\n")},
      {"CL with inner space", head("Content-Length: 5 5\r\n")},
      {"TE gzip", head("Transfer-Encoding: gzip\r\n")},
      {"TE gzip then CL", head("Transfer-Encoding: gzip\r\nContent-Length: 5\r\n")},
      {"TE chunked, gzip", head("Transfer-Encoding: chunked, gzip\r\n")},
      {"TE gzip, chunked", head("Transfer-Encoding: gzip, chunked\r\n")},
      {"TE xchunked", head("Transfer-Encoding: xchunked\r\n")},
      {"TE chunked twice in one", head("Transfer-Encoding: chunked, chunked\r\n")},
      {"TE twice", head("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n")},
      {"TE identity", head("Transfer-Encoding: identity\r\n")},
      {"TE empty", head("Transfer-Encoding:\r\n")},
      {"TE with vertical tab", head("Transfer-Encoding: \x0b"
                                    "chunked\r\n")},
      {"TE quoted", head("Transfer-Encoding: \"chunked\"\r\n")},
      {"TE with parameter", head("Transfer-Encoding: chunked;q=1\r\n")},
      {"TE on HTTP/1.0", "PUT / HTTP/1.0\r\n" + host + "Transfer-Encoding: chunked\r\n\r\n"},
      {"space before colon", head("Content-Length : 5\r\n")},
      {"tab before colon", head("Transfer-Encoding\t: chunked\r\n")},
      {"folded field", head("X: a\r\n b\r\n")},
      {"folded TE", head("Transfer-Encoding:\r\n chunked\r\n")},
      {"first field folded", get + " Host: localhost\r\n" + host + "\r\n"},
      {"folded empty field", head("X:\r\n \r\n")},
      {"CL of 19 digits", head("Content-Length: 0000000000000000005\r\n")},
      {"field without colon", head("Nonsense\r\n")},
      {"field without name", head(": x\r\n")},
      {"name with parenthesis", head("X(y): z\r\n")},
      {"name with high byte", head("X\xc3\xa9: z\r\n")},
      {"bare LF ends a line", get + "Host: localhost\nX: y\r\n\r\n"},
      {"bare LF ends the head", get + host + "\n"},
      {"bare CR in value", head("X: a\rb\r\n")},
      {"CR CR LF", head("X: a\r\r\n")},
      {"NUL in value", head(std::string("X: a\0b\r\n", 8))},
      {"NUL in name", head(std::string("X\0: a\r\n", 7))},
      {"DEL in value", head("X: \x7f\r\n")},
      {"escape byte in value", head("X: \x1b[2J\r\n")},
      {"NUL in target", std::string("GET /\0 HTTP/1.1\r\n", 17) + host + "\r\n"},
      {"no Host", get + "\r\n"},
      {"two Hosts", get + host + host + "\r\n"},
      {"two Hosts that differ", get + host + "Host: evil.example\r\n\r\n"},
      {"Host empty", get + "Host:\r\n\r\n"},
      {"Host with user", get + "Host: a@localhost\r\n\r\n"},
      {"Host with path", get + "Host: localhost/x\r\n\r\n"},
      {"Host with comma", get + "Host: localhost, localhost\r\n\r\n"},
      {"Host with bad port", get + "Host: localhost:99999\r\n\r\n"},
      {"Host with empty port", get + "Host: localhost:\r\n\r\n"},
      {"Host with open bracket", get + "Host: [::1\r\n\r\n"},
      {"Host with bad address", get + "Host: [::g]\r\n\r\n"},
      {"target's host malformed", "GET http://a@localhost/ HTTP/1.1\r\n" + host + "\r\n"},
      {"target with host, no Host", "GET http://localhost/ HTTP/1.1\r\n\r\n"},
      {"target with host, Host malformed", "GET http://localhost/ HTTP/1.1\r\nHost: a b\r\n\r\n"},
      {"two Origins", head("Origin: http://localhost\r\nOrigin: http://localhost\r\n")},
      {"two spaces after method", "GET  / HTTP/1.1\r\n" + host + "\r\n"},
      {"two spaces before version", "GET /  HTTP/1.1\r\n" + host + "\r\n"},
      {"tab in request line", "GET\t/\tHTTP/1.1\r\n" + host + "\r\n"},
      {"space at the front", " GET / HTTP/1.1\r\n" + host + "\r\n"},
      {"space at the end", "GET / HTTP/1.1 \r\n" + host + "\r\n"},
      {"no version", "GET /\r\n" + host + "\r\n"},
      {"version 0.9", "GET / HTTP/0.9\r\n" + host + "\r\n"},
      {"version 1.2", "GET / HTTP/1.2\r\n" + host + "\r\n"},
      {"version 11", "GET / HTTP/11\r\n" + host + "\r\n"},
      {"version in lower case", "GET / http/1.1\r\n" + host + "\r\n"},
      {"HTTP/2 preface", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"},
      {"asterisk", "GET * HTTP/1.1\r\n" + host + "\r\n"},
      {"asterisk and more", "OPTIONS *a HTTP/1.1\r\n" + host + "\r\n"},
      {"authority form", "CONNECT localhost:80 HTTP/1.1\r\n" + host + "\r\n"},
      {"target without slash", "GET v1 HTTP/1.1\r\n" + host + "\r\n"},
      {"fragment", "GET /a#b HTTP/1.1\r\n" + host + "\r\n"},
      {"target that is no UTF-8", "GET /\xe9 HTTP/1.1\r\n" + host + "\r\n"},
      {"query that ends in a character", "GET /?a=\xc3 HTTP/1.1\r\n" + host + "\r\n"},
      {"method with colon", "GET: / HTTP/1.1\r\n" + host + "\r\n"},
      {"endless method", std::string(64, 'A')},
      {"TLS hello", std::string("\x16\x03\x01\x02\x00\x01\x00", 7)},
      {"another expectation", head("Expect: 200-ok\r\n")},
      {"empty request line", "\r\n\r\n"},
  };
  for (const Vector& v : vectors) EXPECT_EQ(code(v.bytes), "bad_request") << v.what;
}

TEST_F(HeadCheck, Framing_GoodHeads_AreRead) {
  HeadVerdict v = verdict(head("Content-Length: 0005\r\n") + "hello!");
  ASSERT_FALSE(v.refusal) << v.refusal->detail;
  EXPECT_EQ(v.head.body, "hello");
  EXPECT_EQ(v.head.method, Method::kPut);
  EXPECT_EQ(v.head.target, "/v1/kv/k");
  EXPECT_TRUE(v.head.keep_alive);

  v = verdict(
      head("tRANSFER-eNCODING:\tChunked \t\r\nEXPECT: 100-Continue\r\nconnection: TE, Close\r\n"));
  ASSERT_FALSE(v.refusal) << v.refusal->detail;
  EXPECT_TRUE(v.invites_body);
  EXPECT_FALSE(v.head.keep_alive);

  v = verdict("PUT / HTTP/1.0\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n");
  ASSERT_FALSE(v.refusal) << v.refusal->detail;
  EXPECT_TRUE(v.head.http_1_0);
  EXPECT_FALSE(v.head.keep_alive);
  EXPECT_FALSE(v.invites_body);

  v = verdict(
      "GET http://LOCALHOST:1/a?b HTTP/1.1\r\nHost: localhost:1\r\nX:\r\nY: \xc3\xa9\r\n\r\n");
  ASSERT_FALSE(v.refusal) << v.refusal->detail;
  EXPECT_EQ(v.head.target, "/a?b");
}

// RFC 9112, 3.2.2 and 3.2.4.
TEST_F(HeadCheck, Target_WithAHost_OutweighsHost) {
  const auto asked = [this](const std::string& line, const std::string& host) {
    const HeadVerdict v = verdict(line + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
    return v.refusal ? problem_row(v.refusal->code).name : std::string(v.head.target);
  };
  EXPECT_EQ(asked("GET http://localhost:8001/a?b", "proxy.example"), "/a?b");
  EXPECT_EQ(asked("GET http://evil.example/a", "localhost"), "misdirected");
  EXPECT_EQ(asked("GET HTTP://db.example", "localhost"), "/");
  EXPECT_EQ(asked("OPTIONS http://db.example", "localhost"), "*");
  EXPECT_EQ(asked("OPTIONS *", "localhost"), "*");
}

// So HAProxy asks whether a server is well.
TEST_F(HeadCheck, Http10_NeedsNoHost) {
  EXPECT_EQ(code("GET /readyz HTTP/1.0\r\n\r\n"), "fine");
  EXPECT_EQ(code("GET /readyz HTTP/1.0\r\nHost: evil.example\r\n\r\n"), "misdirected");
  EXPECT_EQ(code("GET /readyz HTTP/1.0\r\nOrigin: http://evil.example\r\n\r\n"), "origin_refused");
  EXPECT_EQ(code("GET /readyz HTTP/1.0\r\nOrigin: http://\r\n\r\n"), "origin_refused");
}

// To pass over these would store something else than was meant.
TEST_F(HeadCheck, Fields_ThatChangeTheMeaning_AreRefusedByName) {
  for (const char* line :
       {"Content-Range: bytes 6-11/12", "Range: bytes=0-3", "Content-Encoding: gzip",
        "Content-MD5: Q2hlY2sgSW50ZWdyaXR5IQ==", "Content-Digest: sha-256=:AAAA:",
        "X-HTTP-Method-Override: DELETE", "If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 GMT"}) {
    const HeadVerdict v = verdict(head(line + std::string("\r\n")));
    ASSERT_TRUE(v.refusal) << line;
    const std::string name = std::string(line).substr(0, std::string(line).find(':'));
    EXPECT_EQ(v.refusal->detail.find(name + " is not accepted: "), 0u) << v.refusal->detail;
    EXPECT_TRUE(v.refusal->is_write);
  }
  EXPECT_EQ(code(head("Content-Encoding: identity\r\nX-HTTP-Method-Override: PUT\r\n")), "fine");
  EXPECT_EQ(code("GET / HTTP/1.1\r\nHost: localhost\r\nRange: bytes=0-3\r\n"
                 "If-Modified-Since: Sat, 29 Oct 1994 19:43:31 GMT\r\n\r\n"),
            "fine");
}

TEST_F(HeadCheck, Host_OfMembers_AreServed) {
  std::vector<std::string> addresses = {"cairn1:9001", "10.0.0.1:9002", "", "[::1]:1"};
  const HostPolicy policy({"Db.Example."}, {}, [&addresses] { return addresses; });
  EXPECT_EQ(policy.host("CAIRN1:8001"), HostVerdict::kAllowed);
  EXPECT_EQ(policy.host("cairn2"), HostVerdict::kForeign);
  addresses.push_back("cairn2:9001");
  EXPECT_EQ(policy.host("cairn2"), HostVerdict::kAllowed);
  EXPECT_EQ(policy.host("db.example"), HostVerdict::kAllowed);
  EXPECT_EQ(policy.host("db.example.:80"), HostVerdict::kAllowed);
  EXPECT_EQ(policy.host("."), HostVerdict::kForeign);
}

TEST_F(HeadCheck, Host_Foreign_TellsItsNameAndTheWayOut) {
  const HeadVerdict v = verdict("GET / HTTP/1.1\r\nHost: cairn_nodes:80\r\n\r\n");
  ASSERT_TRUE(v.refusal);
  EXPECT_NE(v.refusal->detail.find("--allow-host cairn_nodes,"), std::string::npos)
      << v.refusal->detail;
}

TEST(HostFaults, NamesThatCanNeverMatch_HaveAReason) {
  for (const char* good : {"db", "db.example", "db.example.", "cairn_nodes", "10.0.0.1", "::1"}) {
    EXPECT_EQ(host_fault(good), std::nullopt) << good;
  }
  for (const char* bad :
       {"http://db.example", "db.example:8001", "db.example/kv", "https://db.example:1/"}) {
    const auto fault = host_fault(bad);
    ASSERT_TRUE(fault) << bad;
    EXPECT_NE(fault->find("write db.example,"), std::string::npos) << *fault;
  }
  for (const char* bad : {"", "*", "*.example", "a b",
                          "b\xc3\xbc"
                          "cher.example",
                          "\"db\""}) {
    EXPECT_TRUE(host_fault(bad)) << bad;
  }
}

TEST(HostFaults, OriginsThatNoBrowserSends_HaveAReason) {
  for (const char* good : {"https://ui.example", "http://ui.example:8080", "null"}) {
    EXPECT_EQ(origin_fault(good), std::nullopt) << good;
  }
  for (const char* bad : {"", "*", "ui.example", "https://", "https://ui.example/",
                          "https://*.example", "https://ui.example:443", "http://ui.example:80"}) {
    EXPECT_TRUE(origin_fault(bad)) << bad;
  }
}

TEST_F(HeadCheck, Host_OnlyKnownNames_AreServed) {
  const auto with_host = [this](const std::string& host) {
    return code("GET / HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
  };
  for (const char* good : {"localhost", "LocalHost:8001", "127.0.0.1", "10.0.0.7:80", "[::1]:8001",
                           "[fe80::1]", "db.example", "DB.example:8001"}) {
    EXPECT_EQ(with_host(good), "fine") << good;
  }
  for (const char* foreign : {"evil.example", "localhost.evil.example", "127.0.0.1.evil.example",
                              "1.2.3", "127.0.0.1.", "0x7f.1", "db.example.evil"}) {
    EXPECT_EQ(with_host(foreign), "misdirected") << foreign;
  }
}

TEST_F(HeadCheck, Origin_Foreign_IsRefusedUnlessAllowed) {
  const auto with_origin = [this](const std::string& origin) {
    return code("GET / HTTP/1.1\r\nHost: localhost:8001\r\nOrigin: " + origin + "\r\n\r\n");
  };
  EXPECT_EQ(with_origin("http://localhost:8001"), "fine");
  EXPECT_EQ(with_origin("https://ui.example:8443"), "fine");
  for (const char* foreign :
       {"http://localhost:8002", "http://localhost", "null", "", "http://evil",
        "https://ui.example", "http://localhost:8001.evil.example"}) {
    EXPECT_EQ(with_origin(foreign), "origin_refused") << foreign;
  }
}

TEST_F(HeadCheck, Sizes_OverTheirCap_HaveTheirOwnCode) {
  const auto target = [](std::size_t n) {
    return "GET /" + std::string(n - 1, 'a') + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
  };
  EXPECT_EQ(code(target(16'384)), "fine");
  EXPECT_EQ(code(target(16'385)), "uri_too_long");
  EXPECT_EQ(code("GET /" + std::string(20'000, 'a')), "uri_too_long");  // before its end has come

  const std::size_t others = sizeof "Host: localhost\r\nX: \r\n" - 1;
  EXPECT_EQ(code(head("X: " + std::string(32'768 - others, 'a') + "\r\n")), "fine");
  EXPECT_EQ(code(head("X: " + std::string(32'769 - others, 'a') + "\r\n")), "header_too_large");
  EXPECT_EQ(code("GET / HTTP/1.1\r\nX: " + std::string(33'000, 'a')), "header_too_large");

  std::string fields;
  for (int i = 0; i < 99; ++i) fields += "a:\r\n";
  EXPECT_EQ(code(head(fields)), "fine");
  EXPECT_EQ(code(head(fields + "a:\r\n")), "header_too_large");
  EXPECT_EQ(code(head("Content-Length: 1048576\r\n")), "fine");
  EXPECT_EQ(code(head("Content-Length: 1048577\r\n")), "too_large");
}

TEST_F(HeadCheck, CommonMistakes_AreNamed) {
  const std::vector<Vector> mistakes = {
      {"an LF stands alone", "GET / HTTP/1.1\nHost: localhost\n"},
      {"Host is missing", "GET / HTTP/1.1\r\n\r\n"},
      {"the request line has no HTTP version", "GET /\r\n\r\n"},
      {"the HTTP version is neither 1.1 nor 1.0", "GET /a b HTTP/1.1\r\n\r\n"},
      {"the request target is not a path", "GET v1 HTTP/1.1\r\n\r\n"},
      {"the request target has bytes that must be percent-encoded", "GET /#a HTTP/1.1\r\n\r\n"},
      {"a header field is folded", head("X: a\r\n b\r\n")},
      {"Content-Length is not a number", head("Content-Length: 5a\r\n")},
      {"Content-Length stands twice", head("Content-Length: 5\r\nContent-Length: 6\r\n")},
      {"both Transfer-Encoding and Content-Length",
       head("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n")},
      {"both Transfer-Encoding and Content-Length",
       head("Transfer-Encoding: chunked\r\nContent-Length: 5\r\n")},
  };
  for (const Vector& v : mistakes) EXPECT_EQ(verdict(v.bytes).refusal.value().detail, v.what);
}

TEST_F(HeadCheck, Refusal_OfAWrite_SaysSo) {
  EXPECT_TRUE(verdict(head("Content-Length: x\r\n")).refusal->is_write);
  EXPECT_FALSE(verdict("GET / HTTP/1.1\r\n\r\n").refusal->is_write);
}

}  // namespace
}  // namespace cairn::http
