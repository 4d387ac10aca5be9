#include "http/routing/params.h"

#include <gtest/gtest.h>

#include "http/text/encodings.h"

namespace cairn::http {
namespace {

TEST(Target, Percent_DecodesOnceAndOnlyWhole) {
  EXPECT_EQ(percent_decode("a%2Fb/c+d%2520"), "a/b/c+d%20");
  EXPECT_EQ(percent_decode("%00%ff%fF"), std::string("\0\xff\xff", 3));
  EXPECT_EQ(percent_decode("..//.%2e/"), "..//../");
  EXPECT_EQ(percent_decode(""), "");
  for (const char* bad : {"%", "%1", "a%", "%zz", "%1g", "%%20", "% 1", "%-1"}) {
    EXPECT_EQ(percent_decode(bad), std::nullopt) << bad;
  }
}

TEST(Target, Query_IsSplitBeforeItIsDecoded) {
  const Query expected = {{"a", "1&b"}, {"c", ""}, {"d=", "x=y+z"}};
  EXPECT_EQ(parse_query("a=1%26b&c&&d%3D=x=y%2Bz&"), expected);
  EXPECT_EQ(parse_query(""), Query());
  for (const char* bad : {"a=%", "%=1", "=1", "a=1&a=2", "a=1&%61=2"}) {
    EXPECT_EQ(parse_query(bad), std::nullopt) << bad;
  }
  const Query blanks = {{"a b", "c  d+%"}};
  EXPECT_EQ(parse_query("a+b=c+%20d%2B%25"), blanks);
  std::string many;
  for (int i = 0; i < 33; ++i) many += "p" + std::to_string(i) + "&";
  EXPECT_EQ(parse_query(many), std::nullopt);
}

class ParamsTest : public testing::Test {
 protected:
  Params params(std::string_view query) {
    query_ = parse_query(query).value();
    return Params(query_, fields_);
  }
  Query query_;
  Fields fields_;
};

TEST_F(ParamsTest, Unknown_IsNamedNeverIgnored) {
  const auto complaint = [this](std::string_view query) {
    Params p = params(query);
    p.check(std::vector{parameter::kLimit, parameter::kFence}, 50);
    return p.complaint();
  };
  EXPECT_EQ(complaint("limit=50"), std::nullopt);
  EXPECT_EQ(complaint("limit=51"), "the parameter limit is not a number from 1 to 50");
  EXPECT_EQ(complaint("lease=7"), "the parameter \"lease\" is not known here");
  EXPECT_EQ(complaint("If-Fence=a"), "the parameter \"If-Fence\" is not known here");
  EXPECT_EQ(complaint("%0d%0aX"), "the parameter \"??X\" is not known here");
  EXPECT_LT(complaint(std::string(9000, 'x'))->size(), 100u);
  fields_.if_match = "\"1\"";
  EXPECT_EQ(complaint(""), "If-Match is not known here");
}

TEST_F(ParamsTest, Flags_HaveTwoValues) {
  EXPECT_TRUE(params("raw").flag("raw"));
  EXPECT_TRUE(params("raw=true").flag("raw"));
  EXPECT_TRUE(params("raw=1").flag("raw"));
  EXPECT_TRUE(params("raw=True").flag("raw"));
  EXPECT_FALSE(params("raw=False").flag("raw"));
  EXPECT_FALSE(params("raw=false").flag("raw"));
  EXPECT_FALSE(params("").flag("raw"));
  Params p = params("raw=yes");
  EXPECT_FALSE(p.flag("raw"));
  EXPECT_TRUE(p.complaint());
}

TEST_F(ParamsTest, Numbers_OutOfRange_AreRefused) {
  EXPECT_EQ(params("limit=10000").number("limit", 100, 1, 10'000), 10'000u);
  EXPECT_EQ(params("").number("limit", 100, 1, 10'000), 100u);
  for (const char* bad : {"limit=0", "limit=10001", "limit=", "limit=+1", "limit=-1", "limit=1x",
                          "limit=4294967297", "limit=0x10", "limit=1.0"}) {
    Params p = params(bad);
    (void)p.number("limit", 100, 1, 10'000);
    EXPECT_TRUE(p.complaint()) << bad;
  }
}

TEST_F(ParamsTest, Consistency_ThatIsNotKnown_IsNamed) {
  EXPECT_EQ(params("consistency=eventual").read_options(nullptr).consistency,
            kv::Consistency::kEventual);
  EXPECT_EQ(params("consistency=lease").read_options(nullptr).consistency, kv::Consistency::kLease);
  for (const char* level : {"strong", "", "Eventual"}) {
    Params p = params(std::string("consistency=") + level);
    (void)p.read_options(nullptr);
    const auto complaint = p.complaint();
    ASSERT_TRUE(complaint) << level;
    EXPECT_NE(complaint->find(std::string("\"") + level + "\""), std::string::npos) << *complaint;
  }
}

TEST_F(ParamsTest, Conditions_OfTheStore_AreOptions) {
  const auto terms = [this](std::optional<std::string> match, std::optional<std::string> none) {
    fields_.if_match = std::move(match);
    fields_.if_none_match = std::move(none);
    Params p = params("");
    Params::WriteTerms read = p.write_terms(true);
    EXPECT_EQ(p.complaint(), std::nullopt);
    return read;
  };
  // Proxies that compress an answer rewrite its tag.
  for (const char* own : {"\"123\"", "W/\"123\"", "\"123-gzip\"", ", \"123\" ,"}) {
    const Params::WriteTerms read = terms(own, {});
    EXPECT_EQ(read.options.if_revision, 123u) << own;
    EXPECT_TRUE(read.beyond.empty()) << own;
  }
  const auto absent = terms("\"0\"", {}).options.if_revision;
  EXPECT_TRUE(absent.given() && absent == 0);
  EXPECT_TRUE(terms({}, "*").options.if_absent);
  for (const char* list : {"*", "\"1\", \"2\"", "\"no,revision\"", "\"\""}) {
    EXPECT_FALSE(terms(list, {}).beyond.empty()) << list;
  }
  EXPECT_FALSE(terms({}, "\"7\"").beyond.empty());
}

TEST_F(ParamsTest, Conditions_OddForms_AreRefused) {
  const auto complaint = [this](bool create) {
    Params p = params("");
    (void)p.write_terms(create);
    return p.complaint();
  };
  for (const char* bad : {"123", "", ",", "\"", "\"1", "1\"", "w/\"1\"", "\"1\" \"2\"", "\"a b\"",
                          "*, \"1\"", "*, *"}) {
    fields_.if_match = bad;
    EXPECT_TRUE(complaint(true)) << bad;
  }
  fields_.if_match.reset();
  fields_.if_none_match = "*";
  EXPECT_FALSE(complaint(true));
  EXPECT_TRUE(complaint(false));
  fields_.if_match = "\"5\"";
  EXPECT_TRUE(complaint(true));
  fields_ = {};
  fields_.if_match = "*";
  fields_.idempotency_key = "k";
  EXPECT_FALSE(complaint(true));
}

TEST(Conditions, AsASetOfRevisions_HoldForTheSameItems) {
  const auto fields = {"", "*", "\"0\"", "\"1\", \"2\"", "\"2\", \"3\", \"0\"", "\"foreign\""};
  for (const char* match : fields) {
    for (const char* none_match : fields) {
      const Conditions asked{parse_tags(match), parse_tags(none_match)};
      for (kv::Revision current = 0; current < 5; ++current)
        EXPECT_EQ(asked.revisions().contains(current), asked.hold(current))
            << match << " / " << none_match << " at " << current;
    }
  }
}

TEST(Conditions, AnAbsentItem_HasTheTagZero) {
  const Conditions exists{.match = parse_tags("*")};
  EXPECT_TRUE(exists.hold(5));
  EXPECT_FALSE(exists.hold(0));
  const Conditions listed{.match = parse_tags("\"0\", \"5\"")};
  EXPECT_TRUE(listed.hold(0));
  EXPECT_TRUE(listed.hold(5));
  EXPECT_FALSE(listed.hold(6));
  const Conditions other{.match = parse_tags("*"), .none_match = parse_tags("\"5\"")};
  EXPECT_FALSE(other.hold(5));
  EXPECT_TRUE(other.hold(6));
}

TEST_F(ParamsTest, IdempotencyKey_AndMinRevision_AreChecked) {
  for (const std::string& bad : {std::string(), std::string("a b"), std::string(257, 'k')}) {
    fields_.idempotency_key = bad;
    Params p = params("");
    (void)p.write_terms(true);
    EXPECT_TRUE(p.complaint()) << bad;
  }
  fields_.idempotency_key = std::string(256, 'k');
  EXPECT_EQ(params("").write_terms(true).options.idempotency_key.size(), 256u);
  fields_.idempotency_key.reset();
  fields_.min_revision = "9007199254740991";
  EXPECT_EQ(params("").read_options(nullptr).min_revision, 9007199254740991u);
  fields_.min_revision = "9007199254740992";
  Params p = params("");
  (void)p.read_options(nullptr);
  EXPECT_TRUE(p.complaint());
}

}  // namespace
}  // namespace cairn::http
