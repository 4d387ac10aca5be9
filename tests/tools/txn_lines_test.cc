// The text forms that kvctl reads: a transaction's lines, and a watch's stream.
#include "tools/lib/text/txn_lines.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "tools/lib/client/event_stream.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools {
namespace {

std::string txn_json(const std::string& lines) {
  std::string why;
  const auto body = parse_txn_lines(lines, why);
  return body ? boost::json::serialize(*body) : why;
}

TEST(TxnLines, EveryForm_BecomesItsJson) {
  EXPECT_EQ(txn_json("# guard\nIF a == x\nif b != 'y z'\nand c exists\n\nif version(\"d e\") < 5\n"
                     "if revision(f) = 0"),
            R"({"if":[{"key":"a","value":"x"},{"key":"b","value":{"ne":"y z"}},)"
            R"({"key":"c","exists":true},{"key":"d e","version":{"lt":5}},)"
            R"({"key":"f","mod_revision":0}]})");
  EXPECT_EQ(txn_json("put a {\"n\":1} ttl 10s\ndel it's\nadd n +2\nelse list p/ 3\nget \xff"),
            R"({"then":[{"put":"a","value":"{\"n\":1}","ttl":"10s"},{"delete":"it's"},)"
            R"({"add":"n","by":2}],"else":[{"list":"p/","limit":3},{"get_base64":"/w=="}]})");
}

std::string value_put(const std::string& written) {
  const auto body = json_object(txn_json("put k " + written));
  const auto& operations = json_array(body, "then");
  return operations.empty() ? "(refused)" : json_text(operations[0].as_object(), "value");
}

TEST(TxnLines, Values_AreKeptAsTypedOrRefused) {
  EXPECT_EQ(value_put(R"("C:\Users\Public")"), R"(C:\Users\Public)");
  EXPECT_EQ(value_put(R"("^\d+$")"), R"(^\d+$)");
  EXPECT_EQ(value_put(R"x(getenv("HOME"))x"), R"x(getenv("HOME"))x");
  EXPECT_EQ(value_put("version('a')"), "version('a')");
  EXPECT_EQ(value_put(R"('C:\new\table')"), R"(C:\new\table)");
  EXPECT_EQ(value_put(R"("one\ntwo\t\"C:\\temp\"")"), "one\ntwo\t\"C:\\temp\"");
  EXPECT_EQ(value_put("''"), "");
  for (const char* unclear : {R"("C:\temp")", R"("C:\Users\tom")", R"("\\host\share")",
                              R"("C:\dir\")", R"("a","b")", "'it''s'", R"x(f("a b"))x"})
    EXPECT_EQ(value_put(unclear), "(refused)") << unclear;
}

TEST(TxnLines, NumberForm_SendsJsonNumbers_AndOtherFormsStayBytes) {
  EXPECT_EQ(txn_json("if number(stock) >= 10\nif number('a b') == -3\nif stock != 10"),
            R"({"if":[{"key":"stock","value":{"ge":10}},{"key":"a b","value":{"eq":-3}},)"
            R"({"key":"stock","value":{"ne":"10"}}]})");
  EXPECT_THAT(txn_json("if number(a) > 1.5"), testing::HasSubstr("whole number"));
  EXPECT_THAT(txn_json("if a >= 10"), testing::HasSubstr("number(KEY)"));
}

TEST(TxnLines, Add_TakesATtl) {
  EXPECT_EQ(txn_json("add hits 1 ttl 60\nadd day 1 TTL 1h30m"),
            R"({"then":[{"add":"hits","by":1,"ttl":60},{"add":"day","by":1,"ttl":"1h30m"}]})");
  EXPECT_EQ(txn_json("add hits 1 ttl 60 keep_ttl\nadd keep_ttl 1 keep_ttl"),
            R"({"then":[{"add":"hits","keep_ttl":true,"by":1,"ttl":60},)"
            R"({"add":"keep_ttl","keep_ttl":true,"by":1}]})");
  EXPECT_THAT(txn_json("add hits 1 lease 7"), testing::StartsWith("line 1: "));
}

TEST(TxnLines, ClaimAndList_TakeTheirOptionsInAnyOrder) {
  EXPECT_EQ(txn_json("claim j/ c/ end j/9 ttl 30 limit 4\nclaim j/ c/ lease 7 start j/1"),
            R"({"then":[{"claim":"j/","under":"c/","end":"j/9","ttl":30,"limit":4},)"
            R"({"claim":"j/","under":"c/","lease":"7","start":"j/1"}]})");
  EXPECT_EQ(txn_json("list p/ 3 reverse\nlist p/ REVERSE end reverse"),
            R"({"then":[{"list":"p/","limit":3,"reverse":true},)"
            R"({"list":"p/","reverse":true,"end":"reverse"}]})");
  for (const char* wrong : {"claim j/", "claim j/ ttl 1", "claim j/ c/ ttl", "claim j/ c/ reverse",
                            "claim j/ c/ ttl 1 ttl 2", "list p/ x", "list p/ 1 limit 2"})
    EXPECT_THAT(txn_json(wrong), testing::StartsWith("line 1: ")) << wrong;
  for (const char* wrong : {"claim j/ under c/ ttl 1", "claim j/ ttl 1"})
    EXPECT_THAT(txn_json(wrong), testing::HasSubstr("claim takes two prefixes")) << wrong;
}

TEST(TxnLines, Mistakes_NameTheirLine) {
  for (const char* wrong : {"if a", "if n < 10", "if version(a) > x", "put a", "put a b c",
                            "add n 1.5", "add n 9223372036854775808", "get 'a", "frob a"})
    EXPECT_THAT(txn_json(std::string("if z absent\n") + wrong), testing::StartsWith("line 2: "));
  EXPECT_THAT(txn_json("put a 1\nif a == 1"), testing::HasSubstr("conditions come first"));
  EXPECT_THAT(txn_json("# nothing\n"), testing::HasSubstr("empty"));
}

TEST(TxnLines, RandomWords_GiveJsonOrAReason) {
  const std::vector<std::string> words{"if ", "else ", "put ", "add ", "list ", "a ",
                                       "== ", "< ",    "1 ",   "\"",   "'",     "\\",
                                       "(",   ")",     "\n",   "\xff", "ttl ",  "version("};
  constexpr unsigned kSeed = 21;
  std::mt19937 random(kSeed);
  for (int round = 0; round < 5000; ++round) {
    std::string text;
    for (auto left = random() % 8; left > 0; --left) text += words[random() % words.size()];
    const std::string result = txn_json(text);
    ASSERT_TRUE(!json_object(result).empty() || result.starts_with("line ") ||
                result.starts_with("the transaction is empty"))
        << text;
  }
}

TEST(EventStream, BytesOneByOne_GiveWholeEvents) {
  EventStream stream;
  std::vector<std::string> seen;
  for (const char byte :
       std::string("event: put\ndata: {}\n\n: idle\n\nid:7\ndata: a\ndata: b\n\n")) {
    stream.feed({&byte, 1});
    while (const auto event = stream.next())
      seen.push_back(event->name + "|" + event->id + "|" + event->data);
  }
  EXPECT_THAT(seen, testing::ElementsAre("put||{}", "||", "|7|a\nb"));
}

}  // namespace
}  // namespace cairn::tools
