#include <gtest/gtest.h>

#include <cstdio>

#include "http/etcd/wire/codec.h"
#include "http/etcd/wire/grpc.h"
#include "http/etcd/wire/json_number.h"
#include "http/etcd/wire/list_writer.h"
#include "http/etcd/wire/methods.h"
#include "http/etcd/wire/status.h"

namespace cairn::http::etcd::wire {
namespace {

using namespace std::literals;

template <class Message>
std::string encoded(Format format, const Message& message) {
  std::string out;
  encode(out, format, message);
  return out;
}

/// Returns what was understood, as JSON, or why it was refused.
template <class Message>
std::string understood(std::string_view input, Format format = Format::kJson,
                       const DecodeLimits& limits = {}) {
  Message message;
  const auto error = decode(input, format, message, limits);
  if (error) return (error->too_large ? "too large: " : "refused: ") + error->what;
  return encoded(Format::kJson, message);
}

TEST(EtcdWire, AGuardedUpdateHasTheBytesThatProtobufPrescribes) {
  const TxnRequest txn{
      .compare = {{.target = CompareTarget::kMod, .key = "k", .mod_revision = 300}},
      .success = {{PutRequest{.key = "k", .value = "v", .lease = -1}}},
      .failure = {{RangeRequest{}}}};
  const auto bytes =
      "\x0a\x08\x10\x02\x1a\x01k\x30\xac\x02"
      "\x12\x13\x12\x11\x0a\x01k\x12\x01v\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
      "\x1a\x02\x0a\x00"sv;
  EXPECT_EQ(encoded(Format::kProtobuf, txn), bytes);
  EXPECT_EQ(understood<TxnRequest>(bytes, Format::kProtobuf),
            R"({"compare":[{"target":"MOD","key":"aw==","mod_revision":"300"}],)"
            R"("success":[{"request_put":{"key":"aw==","value":"dg==","lease":"-1"}}],)"
            R"("failure":[{"request_range":{}}]})");
}

TEST(EtcdWire, ProtobufSkipsUnknownFieldsAndTakesListsPackedOrNot) {
  const auto both = R"({"filters":["NOPUT","NODELETE"]})";
  EXPECT_EQ(understood<WatchCreateRequest>("\x2a\x02\x00\x01\x78\x05"sv, Format::kProtobuf), both);
  EXPECT_EQ(understood<WatchCreateRequest>("\x28\x00\x28\x01"sv, Format::kProtobuf), both);
}

TEST(EtcdWire, BrokenProtobufIsRefused) {
  for (const auto bytes : {"\x0a\x05k"sv, "\x08\x01"sv, "\x1a\x00"sv, "\x28\x03"sv, "\x00"sv})
    EXPECT_TRUE(understood<RangeRequest>(bytes, Format::kProtobuf).starts_with("refused"));
}

TEST(EtcdWire, JsonIsTakenInEveryFormThatClientsWrite) {
  EXPECT_EQ(understood<RangeRequest>(R"({"key":"_w","rangeEnd":"AA==","limit":5,"revision":"7",
                "sort_order":2,"sortTarget":"MOD","keys_only":null,"min_mod_revision":7.73e+14,
                "max_mod_revision":120e-1,"retry":{"a":[1.5,null,true,"x",{}]}})"),
            R"({"key":"/w==","range_end":"AA==","limit":"5","revision":"7","sort_order":"DESCEND",)"
            R"("sort_target":"MOD","min_mod_revision":"773000000000000","max_mod_revision":"12"})");
  EXPECT_EQ(understood<RangeRequest>(" \n"), "{}");
  EXPECT_EQ(understood<LeaseId>(R"({"ID":-9223372036854775808})"),
            R"({"ID":"-9223372036854775808"})");
}

TEST(EtcdWire, ANumberIsNeverCut) {
  for (const std::string number : {"1.5", "1e-1", "9223372036854775808", "1e30", "\"\"", "1e", "-"})
    EXPECT_EQ(understood<LeaseId>(R"({"ID":)" + number + "}"),
              "refused: ID: expected a whole number that fits the field");
  EXPECT_TRUE(understood<MoveLeaderRequest>(R"({"targetID":-1})").starts_with("refused"));
  EXPECT_EQ(understood<RangeRequest>(R"({"sort_order":"UP"})"),
            "refused: sort_order: expected one of NONE, ASCEND, DESCEND");
}

TEST(EtcdWire, RevisionsOf15And16DigitsLieWithinWhatTheirRoundingStandsFor) {
  const auto as_lua_sends = [](std::int64_t revision) {
    char number[32];
    std::snprintf(number, sizeof number, "%.14g", static_cast<double>(revision));
    WatchCreateRequest request;
    EXPECT_FALSE(decode(R"({"start_revision":)"s + number + "}", Format::kJson, request));
    return request;
  };
  for (const std::int64_t around : {773094113280000, 1000000000000000, 1234567890123400}) {
    for (std::int64_t revision = around - 200; revision < around + 200; ++revision) {
      ASSERT_LE(as_lua_sends(revision).start_revision, revision);
      ASSERT_GE(as_lua_sends(revision).start_revision_max, revision);
      const auto told = static_cast<std::int64_t>(first_rounded_from(std::uint64_t(revision)));
      ASSERT_GE(as_lua_sends(told).start_revision, revision);
      ASSERT_LE(told, revision + 150);
    }
  }
}

TEST(EtcdWire, BytesThatAreNeitherBase64NorAListOfBytesAreRefused) {
  for (const std::string key : {R"("Y")", R"("YQ=")", R"("YQ===")", R"("Y Q==")", "[256]", "97"})
    EXPECT_TRUE(understood<RangeRequest>(R"({"key":)" + key + "}").starts_with("refused")) << key;
}

TEST(EtcdWire, AWatchFromARoundedRevisionMissesNoEvent) {
  const auto start = [](const std::string& number) {
    WatchCreateRequest request;
    EXPECT_FALSE(decode(R"({"start_revision":)" + number + "}", Format::kJson, request));
    return request.start_revision;
  };
  EXPECT_EQ(start("7.7309411328005e+14"), 773094113280045);
  EXPECT_EQ(start("7.73e+14"), 772999999999995);
  EXPECT_EQ(start("773094113280050"), 773094113280050);
  EXPECT_EQ(start("7.73094113280051e+14"), 773094113280051);
  EXPECT_EQ(start("1e3"), 1000);
}

TEST(EtcdWire, DepthAndElementsAreBounded) {
  TxnRequest deep;
  for (int i = 0; i < 40; ++i) deep = TxnRequest{.success = {{deep}}};
  const TxnRequest wide{.compare = std::vector<Compare>(11)};
  for (const Format format : {Format::kProtobuf, Format::kJson}) {
    EXPECT_TRUE(understood<TxnRequest>(encoded(format, deep), format).starts_with("too large"));
    EXPECT_EQ(understood<TxnRequest>(encoded(format, deep), format, {.depth = 81}),
              encoded(Format::kJson, deep));
    const std::string bytes = encoded(format, wide);
    EXPECT_TRUE(understood<TxnRequest>(bytes, format, {.elements = 10}).starts_with("too large"));
    EXPECT_TRUE(understood<TxnRequest>(bytes, format, {.elements = 11}).starts_with("{"));
  }
  EXPECT_TRUE(understood<LeaseId>(R"({"x":)" + std::string(100000, '[')).starts_with("too large"));
}

TEST(EtcdWire, ListsWrittenWithoutStructsHaveTheSameBytes) {
  const KeyValue full{"key", 773094113280050, 773094113280051, 2, std::string(300, 'v'), -5};
  const KeyValueView full_view{full.key, full.create_revision, full.mod_revision,
                               2,        full.value,           -5};
  const KeyValue gone{.key = "key", .mod_revision = 9};
  const KeyValueView gone_view{.key = "key", .mod_revision = 9};
  for (const Format format : {Format::kProtobuf, Format::kJson}) {
    RangeResponse range{.kvs = {gone}, .count = 3};
    append_key_value(range.encoded_kvs, format, full_view);
    append_key_value(range.encoded_kvs, format, {});
    EXPECT_EQ(encoded(format, range),
              encoded(format, RangeResponse{.kvs = {gone, full, {}}, .count = 3}));

    WatchResponse watch;
    append_event(watch.encoded_events, format, EventType::kPut, full_view, nullptr);
    append_event(watch.encoded_events, format, EventType::kDelete, gone_view, &full_view);
    const WatchResponse plain{.events = {{.kv = full}, {EventType::kDelete, gone, full}}};
    EXPECT_EQ(encoded(format, watch), encoded(format, plain));
  }
}

TEST(EtcdWire, ABodyIsSplitIntoItsRequests) {
  EXPECT_EQ(first_json_message_size(R"( {"a":{"b":"}\"}"}}{"c":1})"), 19u);
  EXPECT_FALSE(first_json_message_size(R"({"a":{})"));
  EXPECT_FALSE(first_json_message_size(" \n"));
  EXPECT_EQ(first_json_message_size("[1]"), 1u);
}

TEST(EtcdWire, AFrameIsJudgedByItsHeader) {
  std::string bytes;
  append_frame(bytes, LeaseId{7});
  EXPECT_EQ(bytes, "\0\0\0\0\x02\x08\x07"sv);
  EXPECT_EQ(first_frame(bytes, 2).message, "\x08\x07");
  EXPECT_EQ(first_frame(bytes.substr(0, 6), 2).state, Frame::State::kIncomplete);
  EXPECT_EQ(first_frame(bytes.substr(0, 5), 1).state, Frame::State::kTooLarge);
  bytes[0] = 1;
  EXPECT_EQ(first_frame(bytes, 2).state, Frame::State::kCompressed);
}

TEST(EtcdWire, TimeoutsAndMessagesOfGrpc) {
  EXPECT_EQ(parse_grpc_timeout("4999001u"), 5000ms);
  EXPECT_EQ(parse_grpc_timeout("99999999H"), 99999999h);
  EXPECT_EQ(parse_grpc_timeout(format_grpc_timeout(48h)), 48h);
  for (const auto text : {"", "S", "5", "-1S", "123456789S", "5s"})
    EXPECT_FALSE(parse_grpc_timeout(text)) << text;
  EXPECT_EQ(encode_grpc_message("50% \xc3\xa4\n"), "50%25 %C3%A4%0A");
  EXPECT_EQ(decode_grpc_message("50%25 %c3%A4"), "50% \xc3\xa4");
  EXPECT_EQ(decode_grpc_message("50%25 %zz%"), "50%25 %zz%");
}

TEST(EtcdWire, EachMethodIsFoundByItsPaths) {
  for (const MethodInfo& info : all_methods()) {
    EXPECT_EQ(&info_of(info.method), &info);
    EXPECT_EQ(find_grpc_method(info.grpc_path), &info);
    EXPECT_EQ(find_json_method("/v3alpha/" + std::string(info.json_path)), &info);
  }
  EXPECT_EQ(find_json_method("/v3/kv/lease/revoke"), &info_of(Method::kLeaseRevoke));
  EXPECT_EQ(find_grpc_method("/etcdserverpb.KV/RangeStream"), nullptr);
}

TEST(EtcdWire, AJsonErrorHasTheMembersOfOldAndNewVersions) {
  const Status status = errors::kLeaseNotFound;
  EXPECT_TRUE(status == errors::kLeaseNotFound);
  EXPECT_EQ(http_status_of(status.code), 404);
  std::string body;
  append_json_error(body, status);
  EXPECT_EQ(body, R"({"error":"etcdserver: requested lease not found",)"
                  R"("message":"etcdserver: requested lease not found","code":5})");
}

}  // namespace
}  // namespace cairn::http::etcd::wire
