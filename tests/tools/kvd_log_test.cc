#include "tools/kvd/log.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

namespace cairn::tools {
namespace {

using Level = kv::LogLine::Level;

constexpr std::chrono::system_clock::time_point kThen{std::chrono::milliseconds{1'700'000'000'042}};

TEST(KvdLog, Text_IsTimeLevelAndSentence) {
  EXPECT_EQ(format_line({Level::kWarning, "node 1: x"}, LogFormat::kText, kThen),
            "2023-11-14T22:13:20.042Z warning node 1: x\n");
}

TEST(KvdLog, Json_IsOneObjectALine_WhateverTheTextHolds) {
  const kv::LogLine line{Level::kError, "node 12: a \"path\"\nand more", "disk_failed", 12};
  const std::string text = format_line(line, LogFormat::kJson, kThen);
  EXPECT_EQ(text.find('\n'), text.size() - 1);
  const auto json = boost::json::parse(text);
  EXPECT_EQ(json.at("time").as_string(), "2023-11-14T22:13:20.042Z");
  EXPECT_EQ(json.at("level").as_string(), "error");
  EXPECT_EQ(json.at("node").to_number<int>(), 12);
  EXPECT_EQ(json.at("event").as_string(), "disk_failed");
  EXPECT_EQ(json.at("message").as_string(), "a \"path\"\nand more");
  const auto bare = boost::json::parse(format_line({Level::kInfo, "x"}, LogFormat::kJson, kThen));
  EXPECT_FALSE(bare.as_object().contains("node"));
  EXPECT_FALSE(bare.as_object().contains("event"));
}

TEST(KvdLog, HeldLoop_AdvisesNoOptionOfTheLibrary) {
  const kv::LogLine line{
      Level::kWarning, "node 1: held: run callbacks on Options::callback_executor", "loop_held", 1};
  EXPECT_EQ(
      format_line(line, LogFormat::kText, kThen),
      "2023-11-14T22:13:20.042Z warning node 1: held: look for a slow disk or a busy machine\n");
}

TEST(KvdLog, Levels_HaveNames) {
  for (const char* name : {"debug", "info", "warning", "error"})
    EXPECT_STREQ(kv::name_of(kv::log_level_named(name).value()), name);
  EXPECT_FALSE(kv::log_level_named("loud"));
  EXPECT_LT(*kv::log_level_named("debug"), *kv::log_level_named("info"));
}

}  // namespace
}  // namespace cairn::tools
