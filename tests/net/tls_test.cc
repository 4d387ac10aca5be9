// Streams with TLS over loopback, with both ends on one loop.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/opensslv.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "net/stream/listener.h"
#include "net/stream/stream.h"
#include "net/tls/tls_context.h"
#include "net/tls/tls_session.h"
#include "tests/net/on_loop.h"
#include "tests/temporary_directory.h"
#include "tools/lib/certificates.h"

namespace cairn::net::test {
namespace {

using testing::HasSubstr;
using tools::CertificateRequest;
using tools::CertifiedKey;
using Use = CertificateRequest::Use;

/// A client sends its pieces and ends its output; a server then sends back all that it has read.
struct SecureEnd final : Stream::Owner {
  SecureEnd(AsioLoop& loop, Told& events, std::string side)
      : told(events), name(std::move(side)), stream(loop, *this) {}

  void on_connected() override {
    stream.send(pieces);
    stream.receive(space);
  }
  void on_sent() override {
    if (stream.unsent() == 0) stream.end_output();
  }
  void on_received(std::size_t bytes) override {
    if (stream.tls() != nullptr) other = stream.tls()->peer_common_name();
    received.append(space, 0, bytes);
    if (bytes > 0) return stream.receive(space);
    if (name == "client") return told.add("echoed");
    pieces = {received};
    stream.send(pieces);
  }
  void on_failed(const char* reason) override { told.add(name + " " + reason); }

  Told& told;
  std::string name;
  Stream stream;
  std::vector<std::string> pieces;
  std::string space = std::string(5000, ' ');  // less than a record holds
  std::string received;
  std::string other;
};

class Tls : public testing::Test {
 protected:
  Tls() {
    directory = make_temporary_directory("cairn-tls-");
    authority = issue("ca", {.use = Use::kAuthority, .name = "ca"}, nullptr);
    issue("node", {.use = Use::kNode, .name = "node", .hosts = {"127.0.0.1"}}, &authority);
    issue("ada", {.name = "ada"}, &authority);
    listener.open("127.0.0.1:0").value();
    listener.start([this](Socket socket) {
      const auto end = accepted.emplace_back(std::make_shared<SecureEnd>(loop, told, "server"));
      end->stream.adopt(std::move(socket), end, server);
      end->stream.receive(end->space);
    });
    loop.start();
  }
  ~Tls() override {
    loop.stop();
    std::filesystem::remove_all(directory);
  }

  CertifiedKey issue(const std::string& stem, const CertificateRequest& request,
                     const CertifiedKey* signer) const {
    std::string why;
    CertifiedKey made = tools::make_certificate(request, signer, why).value();
    std::ofstream(files(stem).cert) << made.certificate;
    std::ofstream(files(stem).key) << made.key;
    return made;
  }
  [[nodiscard]] TlsFiles files(const std::string& stem) const {
    if (stem.empty()) return {.ca = directory + "/ca.pem"};
    return {directory + "/" + stem + ".pem", directory + "/" + stem + ".key",
            directory + "/ca.pem"};
  }
  [[nodiscard]] std::shared_ptr<TlsContext> context(TlsRole role, const std::string& stem) const {
    const auto loaded = TlsContext::load({role, files(stem), "plain answer"});
    EXPECT_TRUE(loaded) << loaded.error().message;
    return loaded ? *loaded : nullptr;
  }
  void serve(TlsRole role, const std::string& stem) {
    on_loop(loop, [&] { return server = context(role, stem); });
  }
  std::shared_ptr<SecureEnd> dial(const std::shared_ptr<TlsContext>& client,
                                  std::vector<std::string> pieces = {"hello"}) {
    return on_loop(loop, [&] {
      auto end = std::make_shared<SecureEnd>(loop, told, "client");
      end->pieces = std::move(pieces);
      end->stream.dial(listener.address().text(), end, client);
      return end;
    });
  }

  std::string directory;
  CertifiedKey authority;
  Told told;
  AsioLoop loop{"tls", broken_to(told)};
  Listener listener{loop};
  std::shared_ptr<TlsContext> server;
  std::vector<std::shared_ptr<SecureEnd>> accepted;
};

TEST_F(Tls, Pieces_OfEverySize_ComeBackWhole_AndEachEndKnowsTheOther) {
  std::vector<std::string> pieces;
  std::string whole;
  for (std::size_t i = 0; i < 140; ++i)
    whole += pieces.emplace_back(i < 100 ? 1 + i : 200'001, static_cast<char>(i));
  serve(TlsRole::kServer, "node");
  const auto client = dial(context(TlsRole::kClient, "ada"), pieces);
  ASSERT_TRUE(told.wait("echoed"));
  loop.stop();
  EXPECT_TRUE(client->received == whole);
  EXPECT_EQ(client->stream.bytes_sent(), whole.size());
  EXPECT_EQ(client->other, "node");
  EXPECT_EQ(accepted.at(0)->other, "ada");
}

TEST_F(Tls, Client_ThatComesAgain_Resumes_AndKeepsItsName) {
  serve(TlsRole::kServer, "node");
  const auto client = context(TlsRole::kClient, "ada");
  for (std::size_t round = 1; round <= 3; ++round) {
    dial(client);
    ASSERT_TRUE(told.wait("echoed", round));
  }
  loop.stop();
  EXPECT_EQ(server->status().full_handshakes, 1u);
  EXPECT_EQ(server->status().resumed_handshakes, 2u);
  EXPECT_EQ(accepted.back()->other, "ada");
}

TEST_F(Tls, Certificate_OfAnotherHost_IsRefused_AndBothEndsSayWhy) {
  issue("far", {.use = Use::kNode, .name = "127.0.0.1", .hosts = {"db.example"}}, &authority);
  serve(TlsRole::kServer, "far");
  dial(context(TlsRole::kClient, ""));
  EXPECT_TRUE(told.wait("client tls_wrong_host"));
  EXPECT_TRUE(told.wait("server tls_ours_refused"));
}

TEST_F(Tls, Host_IsTheSame_InAnyCase_AndWithALastDot) {
  const auto reaches = [this](const std::string& named, const std::string& dialled) {
    issue("far", {.use = Use::kNode, .name = "far", .hosts = {named}}, &authority);
    TlsSession acceptor(context(TlsRole::kServer, "far"));
    TlsSession dialler(context(TlsRole::kClient, ""), "[" + dialled + "]:1");
    dialler.handshake();
    acceptor.feed(dialler.output());
    acceptor.handshake();
    dialler.feed(acceptor.output());
    dialler.handshake();
    return dialler.established() && dialler.peer_speaks_for(1, dialled);
  };
  EXPECT_TRUE(reaches("db.example", "DB.Example."));
  // OpenSSL 4 takes no such dot in a certificate, and we take what it takes.
  EXPECT_EQ(reaches("db.example.", "db.example"), OPENSSL_VERSION_MAJOR < 4);
  EXPECT_TRUE(reaches("*.db.example", "one.db.example."));
  EXPECT_TRUE(reaches("fe80::1", "FE80:0::1%eth0"));
  EXPECT_FALSE(reaches("db.example", "db."));
  EXPECT_FALSE(reaches("db.example", "."));
}

TEST_F(Tls, Peer_WithAForeignOrSelfSignedOrNoCertificate_IsRefused_AndBothEndsSayWhy) {
  const CertifiedKey foreign = issue("other", {.use = Use::kAuthority, .name = "other"}, nullptr);
  issue("foreign", {.use = Use::kNode, .name = "foreign"}, &foreign);
  issue("self", {.use = Use::kNode, .name = "self"}, nullptr);
  serve(TlsRole::kPeer, "node");
  dial(context(TlsRole::kPeer, "foreign"));
  dial(context(TlsRole::kPeer, "self"));
  dial(context(TlsRole::kClient, ""));
  EXPECT_TRUE(told.wait("server tls_unknown_authority"));
  EXPECT_TRUE(told.wait("server tls_self_signed"));
  EXPECT_TRUE(told.wait("client tls_ours_unknown", 2));
  EXPECT_TRUE(told.wait("server tls_no_certificate"));
  EXPECT_TRUE(told.wait("client tls_ours_missing"));
  EXPECT_EQ(told.count("echoed"), 0u);
}

TEST_F(Tls, PlainHttp_GetsAnAnswerThatItCanRead) {
  serve(TlsRole::kServer, "node");
  const auto client = dial(nullptr, {"GET / HTTP/1.1\r\n\r\n"});
  ASSERT_TRUE(told.wait("echoed"));
  EXPECT_TRUE(told.wait("server tls_not_spoken"));
  loop.stop();
  EXPECT_EQ(client->received, "plain answer");
}

TEST_F(Tls, PlainHttp_GetsThatAnswerWhateverItsMethod_ButOtherBytesDoNot) {
  serve(TlsRole::kServer, "node");
  std::vector<std::shared_ptr<SecureEnd>> clients;
  for (const std::string method : {"DELETE", "OPTIONS", "PATCH", "COPY", "CRNC\1"})
    clients.push_back(dial(nullptr, {method + " / HTTP/1.1\r\n\r\n"}));
  ASSERT_TRUE(told.wait("echoed", clients.size()));
  loop.stop();
  for (const auto& client : clients)
    EXPECT_EQ(client->received == "plain answer", client != clients.back()) << client->pieces[0];
}

TEST_F(Tls, Files_ThatChange_AreUsedOnceTheyFitTogether) {
  serve(TlsRole::kServer, "node");
  EXPECT_FALSE(server->reload());
  const CertifiedKey next =
      issue("next", {Use::kNode, "next", {"127.0.0.1"}, {}, std::chrono::hours{24}}, &authority);
  std::ofstream(files("node").cert) << next.certificate;
  EXPECT_TRUE(server->reload());
  EXPECT_THAT(server->status().reload_error, HasSubstr("node.key is not the key of"));
  const auto before = dial(context(TlsRole::kClient, ""));
  ASSERT_TRUE(told.wait("echoed"));

  std::ofstream(files("node").key) << next.key;
  EXPECT_TRUE(server->reload());
  const auto after = dial(context(TlsRole::kClient, ""));
  ASSERT_TRUE(told.wait("echoed", 2));
  loop.stop();
  EXPECT_EQ(before->other, "node");
  EXPECT_EQ(after->other, "next");
  EXPECT_EQ(server->status().reload_error, "");
  EXPECT_LT(server->status().expires, std::chrono::system_clock::now() + std::chrono::hours{25});
}

TEST_F(Tls, Files_ThatCannotServe_AreNamed) {
  const auto refusal = [](const TlsFiles& given) {
    const auto loaded = TlsContext::load({TlsRole::kPeer, given});
    return loaded ? "" : loaded.error().message;
  };
  issue("old", {.use = Use::kNode, .name = "old", .valid_for = std::chrono::hours{-1}}, &authority);
  const TlsFiles node = files("node");
  EXPECT_EQ(refusal(node), "");
  EXPECT_THAT(refusal(files("old")), HasSubstr("old.pem has a certificate that has expired"));
  EXPECT_THAT(refusal(files("none")), HasSubstr("none.pem cannot be read"));
  EXPECT_THAT(refusal({node.key, node.key, node.ca}), HasSubstr("has no certificate"));
  EXPECT_THAT(refusal({node.cert, node.cert, node.ca}), HasSubstr("has no private key"));
  EXPECT_THAT(refusal({node.cert, node.key}), HasSubstr("the certificate of the CA"));
}

}  // namespace
}  // namespace cairn::net::test
