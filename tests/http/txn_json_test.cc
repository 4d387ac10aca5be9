#include "http/json/txn_json.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <random>
#include <string>
#include <utility>

#include "http/text/json_text.h"

namespace cairn::http {
namespace {

using namespace std::chrono_literals;
using Field = kv::Compare::Field;
using Relation = kv::Compare::Relation;
using Kind = kv::TxnOp::Kind;

constexpr const char* kEveryMember = R"({
 "if": [{"key":"a","exists":true}, {"value":"x","key_base64":"/w=="},
        {"key":"d","version":{"ge":"2","lt":5},"create_revision":0},
        {"prefix":"e/","mod_revision":{"le":768015360892928}},
        {"start":"a","end":"b","value_base64":{"ne":"AAE"}}],
 "then": [{"put":"a","value":"\u00e9\ud83d\ude00\n\u0000é","prev":true,"ttl":1.5}, {"delete":"b"},
          {"get":"c"}, {"list":"p/","limit":10}, {"by":-9223372036854775808,"add":"n"},
          {"delete_prefix":"q/"}, {"put_base64":"_w","value":"","lease":"18446744073709551615"}],
 "else": [{"get":"b"}],
 "fence": {"name":"lock","token":7}})";

TEST(TxnJson, Conditions_BecomeOneCompareForEachQuestion) {
  const kv::Txn txn = read_txn(kEveryMember, 1024).value();
  const auto& c = txn.conditions;
  ASSERT_EQ(c.size(), 7u);
  EXPECT_TRUE(c[0].field == Field::kCount && c[0].relation == Relation::kGreater &&
              c[0].number == 0);
  EXPECT_TRUE(c[1].key == "\xff" && c[1].field == Field::kValue && c[1].value == "x");
  EXPECT_TRUE(c[2].key == "d" && c[2].relation == Relation::kGreaterOrEqual && c[2].number == 2);
  EXPECT_TRUE(c[3].key == "d" && c[3].relation == Relation::kLess && c[3].number == 5);
  EXPECT_TRUE(c[4].key == "d" && c[4].field == Field::kCreateRevision);
  EXPECT_TRUE(c[5].scope == kv::Compare::Scope::kPrefix && c[5].number == 768015360892928u);
  EXPECT_TRUE(c[6].end == "b" && c[6].value == std::string("\0\1", 2));
  EXPECT_TRUE(txn.fence && txn.fence->name == "lock" && txn.fence->token == 7);
}

TEST(TxnJson, Operations_KeepEveryByteAndDigit) {
  const kv::Txn txn = read_txn(kEveryMember, 1024).value();
  const auto& ops = txn.then;
  ASSERT_EQ(ops.size(), 7u);
  EXPECT_EQ(ops[0].value, std::string("é😀\n\0é", 10));
  EXPECT_TRUE(ops[0].return_previous && ops[0].ttl == 1500ms);
  EXPECT_TRUE(ops[1].kind == Kind::kRemove && ops[2].kind == Kind::kGet);
  EXPECT_TRUE(ops[3].kind == Kind::kList && ops[3].limit == 10);
  EXPECT_EQ(ops[4].by, std::numeric_limits<std::int64_t>::min());
  EXPECT_EQ(ops[5].kind, Kind::kRemovePrefix);
  EXPECT_TRUE(ops[6].key == "\xff" && ops[6].lease == std::numeric_limits<std::uint64_t>::max());
  EXPECT_EQ(txn.otherwise.size(), 1u);
}

TEST(TxnJson, BadSyntax_NamesLineAndColumn) {
  const std::pair<const char*, const char*> table[] = {
      {"", "(line 1, column 1)"},
      {"{'then':[]}", "(line 1, column 2)"},
      {"{\n  \"then\": [],\n}", "(line 3, column 1)"},
      {"{\"then\":[{\"put\":\"\xc3\xa4\" \"value\":\"\"}]}", "(line 1, column 21)"},
      {"{} x", "(line 1, column 4)"}};
  for (const auto& [body, position] : table) {
    const auto txn = read_txn(body, 1024);
    ASSERT_FALSE(txn) << body;
    EXPECT_TRUE(txn.error().detail.ends_with(position)) << body << ": " << txn.error().detail;
  }
}

// Hazard H8.
TEST(TxnJson, BadInput_NamesItsMember) {
  const std::pair<const char*, const char*> table[] = {
      {"", "expected an object"},
      {R"({"then":[],"then":[]})", "the field \"then\" comes twice"},
      {R"({"then":[{"get":"a","g\u0065t":"b"}]})", "then[0]: the field \"get\" comes twice"},
      {R"({"than":[]})", "unknown field \"than\""},
      {R"({"if":[{}]})", "if[0]: the condition has neither"},
      {R"({"if":[{"key":"a"}]})", "if[0]: the condition is empty"},
      {R"({"if":[{"key":"a","version":{}}]})", "if[0].version: the comparison is empty"},
      {R"({"if":[{"key":"a","version":{"lte":1}}]})", "if[0].version: unknown field \"lte\""},
      {R"({"if":[{"key":"a","prefix":"a","exists":true}]})", "if[0].prefix: "},
      {R"({"if":[{"key":"a","end":"b","exists":true}]})", "if[0]: \"end\" belongs"},
      {R"({"if":[{"key":"a","version":18446744073709551616}]})", "if[0].version: "},
      {R"({"if":[{"key":"a","version":1.0}]})", "if[0].version: "},
      {R"({"if":[{"key":"a","exists":"yes"}]})", "if[0].exists: "},
      {R"({"else":[{"get":"a"},{"put":"a"}]})", "else[1]: put needs \"value\""},
      {R"({"then":[{"put":"a","value":1}]})", "then[0].value: expected a string"},
      {R"({"then":[{"put":"a","value":"\ud800"}]})", "then[0].value: "},
      {"{\"then\":[{\"get\":\"\xff\"}]}", "then[0].get: a string is not UTF-8"},
      {R"({"then":[{"put":"a","value":"","value_base64":""}]})", "then[0].value_base64: "},
      {R"({"then":[{"put":"a","value_base64":"A"}]})", "then[0].value_base64: "},
      {R"({"then":[{"put":"a","value":"","ttl":0}]})", "then[0].ttl: "},
      {R"({"then":[{"put":"a","value":"","ttl":"3654d"}]})", "then[0].ttl: "},
      {R"({"then":[{"put":"a","value":"","ttl":5,"lease":"1"}]})", "then[0]: \"lease\" and"},
      {R"({"then":[{"get":"a","delete":"b"}]})", "then[0].delete: "},
      {R"({"then":[{"get":"a","limit":1}]})", "then[0]: \"limit\" belongs"},
      {R"({"then":[{"list":"a","limit":4294967297}]})", "then[0].limit: "},
      {R"({"then":[{"add":"a","by":9223372036854775808}]})", "then[0].by: "},
      {R"({"then":[{"get":""}]})", "then[0].get: the key is empty"},
      {R"({"then":[{}]})", "then[0]: expected one of"},
      {R"({"fence":{"name":"a"}})", "fence: "},
      {R"({} {})", "something follows"},
  };
  for (const auto& [body, begin] : table) {
    const auto txn = read_txn(body, 1024);
    ASSERT_FALSE(txn) << body;
    EXPECT_TRUE(txn.error().detail.starts_with(begin)) << body << ": " << txn.error().detail;
  }
}

TEST(TxnJson, OneOperationTooMany_IsTooLarge) {
  EXPECT_TRUE(read_txn(R"({"then":[{"get":"a"},{"get":"b"}]})", 2));
  const auto txn = read_txn(R"({"then":[{"get":"a"},{"get":"b"},{"get":"c"}]})", 2);
  ASSERT_FALSE(txn);
  EXPECT_EQ(txn.error().message(), "too_large: then: the list has more than 2 elements");
}

TEST(TxnJson, Results_HaveTheFormOfTheirOperation) {
  const kv::Item item{"k", "v", 1, 2, 3, 4};
  const kv::TxnResult result{.succeeded = true,
                             .revision = 9,
                             .results = {{.kind = Kind::kPut, .version = 1, .created = true},
                                         {.kind = Kind::kRemove, .deleted = 1},
                                         {.kind = Kind::kGet},
                                         {.kind = Kind::kList, .items = {item}, .more = true},
                                         {.kind = Kind::kAdd, .version = 2, .number = -6}}};
  EXPECT_EQ(
      render_txn(result, PreviousAsked(read_txn(kEveryMember, 1024).value())),
      R"({"succeeded":true,"revision":9,"results":[)"
      R"({"revision":9,"version":"1","created":true,"prev":null},{"deleted":1},{"item":null},)"
      R"({"items":[{"key":"k","value":"v","create_revision":1,"mod_revision":2,)"
      R"("version":"3","lease":"4"}],"more":true},{"value":"-6","version":"2"}]})"
      "\n");
}

std::string mutated_txn(std::mt19937_64& random) {
  static constexpr std::string_view kBytes = "{}[]\",:\\u0189-+.eEd_= \n\x01\x7f\xc3\xff";
  std::string text = kEveryMember;
  for (auto edits = 1 + random() % 2; edits > 0 && !text.empty(); --edits) {
    const std::size_t at = random() % text.size();
    const char byte = kBytes[random() % kBytes.size()];
    switch (random() % 5) {
      case 0:
        text[at] = byte;
        break;
      case 1:
        text.insert(at, 1, byte);
        break;
      case 2:
        text.erase(at, 1 + random() % 12);
        break;
      case 3:
        text.insert(at, text.substr(random() % text.size(), random() % 24));
        break;
      default:
        text.resize(at);
    }
  }
  return text;
}

// Whatever the reader accepts is JSON to Boost too, with the same operations and values.
TEST(TxnJson, Mutations_AreRefusedOrReadAsAnotherParserReadsThem) {
  const char* given = std::getenv("CAIRN_SEED");
  const std::uint64_t seed = given != nullptr ? std::stoull(given) : 21;
  SCOPED_TRACE("CAIRN_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  int accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    const std::string text = mutated_txn(random);
    const auto txn = read_txn(text, 1024);
    if (!txn) {
      ASSERT_TRUE(is_utf8(txn.error().detail) && txn.error().detail.size() < 300) << text;
      continue;
    }
    ++accepted;
    boost::system::error_code error;
    const boost::json::value other = boost::json::parse(text, error);
    ASSERT_FALSE(error) << text;
    const boost::json::array& operations = other.at("then").as_array();
    ASSERT_EQ(operations.size(), txn->then.size()) << text;
    for (std::size_t i = 0; i < operations.size(); ++i) {
      const auto* value = operations[i].as_object().if_contains("value");
      ASSERT_EQ(value != nullptr ? std::string(value->as_string()) : "", txn->then[i].value)
          << text;
    }
  }
  EXPECT_GT(accepted, 200);
}

}  // namespace
}  // namespace cairn::http
