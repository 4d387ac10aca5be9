#include "kv/command/request_codec.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <variant>

namespace cairn::kv {
namespace {

Request full_transaction() {
  return Txn{.conditions = {Compare::value_is("a", "x")},
             .then = {TxnOp::add("n", -7)},
             .otherwise = {TxnOp::list("p/", 3)},
             .idempotency_key = "once",
             .timeout = std::chrono::seconds{-1},
             .fence = Fence{"lock", 9}};
}

TEST(RequestCodec, Transaction_ArrivesAsItLeft) {
  const Txn txn = std::get<Txn>(request_from(request_bytes(full_transaction())).value());
  EXPECT_EQ(txn.conditions.at(0).field, Compare::Field::kValue);
  EXPECT_EQ(txn.then.at(0).by, -7);
  EXPECT_EQ(txn.otherwise.at(0).limit, 3u);
  EXPECT_TRUE(txn.timeout.over());
  EXPECT_EQ(txn.fence.value().token, 9u);
}

TEST(RequestCodec, TtlsAndFlags_ReachANewClient_AndAnOlderOneGetsTheBytesItKnows) {
  const EventBatch plain{.events = {{.item = {"k", "v"}}}};
  EventBatch rich = plain;
  rich.events[0].item.ttl = std::chrono::seconds{5};
  rich.filtered = true;
  const auto back = std::get<EventBatch>(reply_from(reply_bytes(rich)).value());
  EXPECT_EQ(back.events.at(0).item.ttl, std::chrono::seconds{5});
  EXPECT_EQ(back.events.at(0).item.lease, 0u);
  EXPECT_TRUE(back.filtered && !back.initial);
  EXPECT_EQ(reply_bytes(rich, 3), reply_bytes(plain));
  EXPECT_EQ(first_protocol_of(EventsRequest{}), 2);
  EXPECT_EQ(first_protocol_of(EventsRequest{.watch = {.initial = true}}), kListsProtocol);
}

TEST(RequestCodec, Bytes_CutOrChanged_AreRefusedOrReadAsWhatTheySay) {
  const std::string request = request_bytes(full_transaction());
  const std::string reply = reply_bytes(
      EventBatch{.events = {{.item = {"k", "v"}, .previous = Item{"k", "u"}}}, .cursor = "c"});
  for (std::size_t size = 0; size < request.size(); ++size)
    EXPECT_FALSE(request_from(request.substr(0, size))) << size;
  EXPECT_FALSE(request_from(request + '\0'));
  for (std::size_t at = 0; at < reply.size(); ++at) {
    for (const char byte : {'\0', '\1', '\2', '\7', '\xff'}) {
      std::string changed = reply;
      changed[at] = byte;
      const auto read = reply_from(changed);
      EXPECT_EQ(read ? reply_bytes(*read) : changed, changed) << at;
    }
  }
}

}  // namespace
}  // namespace cairn::kv
