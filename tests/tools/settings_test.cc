#include "tools/lib/settings/settings.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "tools/lib/settings/environment.h"
#include "tools/lib/settings/toml_file.h"
#include "tools/lib/text/file_text.h"

namespace cairn::tools {
namespace {

using Kind = Setting::Kind;
using testing::Test;

// A program with one setting of each kind, its file and its environment.
class SettingsTest : public Test {
 protected:
  SettingsTest()
      : settings_({
            {.name = "data-dir",
             .kind = Kind::kPath,
             .argument = "DIR",
             .fallback = "cairn-data",
             .help = "where"},
            {.name = "http", .kind = Kind::kWord, .argument = "HOST:PORT", .help = "door"},
            {.name = "prefix", .argument = "P", .help = "any bytes", .flag_only = true},
            {.name = "allow-host", .kind = Kind::kList, .argument = "NAME,...", .help = "names"},
            {.name = "insecure", .kind = Kind::kSwitch, .help = "no TLS"},
            {.name = "partitions",
             .kind = Kind::kNumber,
             .argument = "N",
             .fallback = "1",
             .help = "partitions",
             .min = 1,
             .max = 4096},
            {.name = "memory",
             .kind = Kind::kBytes,
             .argument = "SIZE",
             .fallback = "64MiB",
             .help = "memory",
             .min = 1 << 20,
             .max = 1 << 30},
            {.name = "heartbeat",
             .kind = Kind::kDuration,
             .argument = "TIME",
             .fallback = "50ms",
             .help = "heartbeat",
             .min = 10,
             .max = 10'000},
            {.name = "config", .argument = "FILE", .help = "file", .flag_only = true},
        }) {}

  ~SettingsTest() override { std::filesystem::remove(path_); }

  void write_file(const std::string& text) { std::ofstream(path_) << text; }

  std::string load(std::vector<std::string> arguments) {
    return settings_
        .load(arguments,
              [this](const std::string& name) -> std::optional<std::string> {
                auto it = environment_.find(name);
                if (it == environment_.end()) return std::nullopt;
                return it->second;
              })
        .value_or("");
  }

  std::string load_with_file(std::vector<std::string> arguments) {
    arguments.push_back("--config=" + path_);
    return load(std::move(arguments));
  }

  Settings settings_;
  std::map<std::string, std::string> environment_;
  const std::string path_ = testing::TempDir() + "settings_test_" +
                            testing::UnitTest::GetInstance()->current_test_info()->name() + ".toml";
};

TEST_F(SettingsTest, Layers_NothingGiven_Defaults) {
  ASSERT_EQ(load({}), "");
  EXPECT_EQ(settings_.text("data-dir"), "cairn-data");
  EXPECT_EQ(settings_.number("partitions"), 1u);
  EXPECT_EQ(settings_.number("memory"), 64u << 20);
  EXPECT_EQ(settings_.duration("heartbeat"), std::chrono::milliseconds(50));
  EXPECT_FALSE(settings_.on("insecure"));
  EXPECT_FALSE(settings_.given("partitions"));
}

TEST_F(SettingsTest, Layers_FlagBeatsVariableBeatsFile) {
  write_file("partitions = 2\nheartbeat = \"70ms\"\nmemory = \"2MiB\"\n");
  environment_ = {{"CAIRN_PARTITIONS", "3"}, {"CAIRN_HEARTBEAT", "80ms"}};
  ASSERT_EQ(load_with_file({"--partitions", "4"}), "");
  EXPECT_EQ(settings_.number("partitions"), 4u);
  EXPECT_EQ(settings_.duration("heartbeat"), std::chrono::milliseconds(80));
  EXPECT_EQ(settings_.number("memory"), 2u << 20);
  EXPECT_EQ(settings_.where("partitions"), "--partitions");
  EXPECT_EQ(settings_.where("heartbeat"), "CAIRN_HEARTBEAT");
  EXPECT_EQ(settings_.where("memory"), path_ + ":3: memory");
}

TEST_F(SettingsTest, File_NamedByVariable_Read) {
  write_file("data_dir = \"d7\"\n");
  environment_["CAIRN_CONFIG"] = path_;
  ASSERT_EQ(load({}), "");
  EXPECT_EQ(settings_.text("data-dir"), "d7");
}

TEST_F(SettingsTest, File_EveryKindAndArrays) {
  write_file(
      "data-dir = 'd'\ninsecure = true\npartitions = 7\nallow_host = [\"a.example\", "
      "\"b.example\"]\nmemory = 2097152\n");
  ASSERT_EQ(load_with_file({}), "");
  EXPECT_EQ(settings_.text("data-dir"), "d");
  EXPECT_TRUE(settings_.on("insecure"));
  EXPECT_EQ(settings_.list("allow-host"), (std::vector<std::string>{"a.example", "b.example"}));
  EXPECT_EQ(settings_.number("memory"), 2u << 20);
}

TEST_F(SettingsTest, File_Empty_NoSettings) {
  write_file("");
  EXPECT_EQ(load_with_file({}), "");
}

TEST_F(SettingsTest, File_UnknownKey_NamesFileLineAndKey) {
  write_file("# cairn\n\npartition = 3\n");
  EXPECT_EQ(load_with_file({}), path_ + ":3: unknown key partition; did you mean partitions?");
}

TEST_F(SettingsTest, File_FlagOnlyKey_Unknown) {
  write_file("config = \"other.toml\"\n");
  EXPECT_EQ(load_with_file({}), path_ + ":1: unknown key config");
}

TEST_F(SettingsTest, File_BadValue_NamesFileLineAndKey) {
  write_file("\npartitions = 0\n");
  EXPECT_EQ(load_with_file({}), path_ + ":2: partitions: 0 is out of range: 1 .. 4096");
  write_file("heartbeat = 50\n");
  EXPECT_EQ(load_with_file({}),
            path_ + ":1: heartbeat: \"50\" is not a duration, such as 50ms or 10s");
  write_file("heartbeat = 0.05\n");
  EXPECT_EQ(load_with_file({}),
            path_ + ":1: heartbeat: \"0.05\" is not a duration, such as 50ms or 10s");
  write_file("http = { port = 1 }\n");
  EXPECT_EQ(load_with_file({}),
            path_ + ":1: http: must be a string, a number, true, false, or an array of these");
}

TEST_F(SettingsTest, File_NotToml_NamesFileAndLine) {
  write_file("partitions = 3\n= 4\n");
  EXPECT_EQ(load_with_file({}).find(path_ + ":2: "), 0u) << load_with_file({});
}

TEST_F(SettingsTest, File_NestedWithoutEnd_Refused) {
  const auto repeated = [](const std::string& part) {
    std::string text;
    for (int i = 0; i < 200'000; ++i) text += part;
    return text;
  };
  for (const std::string& line :
       {repeated("a.") + "a = 1", repeated("'a'.") + "a = 1", "[" + repeated("a.") + "a]",
        "a = {" + repeated("a.") + "a = 1}", "a = " + repeated("["), "a = " + repeated("{a="),
        R"(a = ["""x"""", '\', {)" + repeated("a.") + "a = 1}]"}) {
    write_file("# it's deep\n" + line);
    EXPECT_TRUE(load_with_file({}).starts_with(path_ + ":2: keys or values are nested too deeply"))
        << line.substr(0, 30);
  }
  write_file("# " + repeated(".") + "\nallow_host = \"" + repeated("a.") + "\"");
  EXPECT_EQ(load_with_file({}), "");
}

TEST_F(SettingsTest, File_PathThatWouldBeCutOrJoined_Refused) {
  write_file(R"(data_dir = "a\u0000b")");
  EXPECT_NE(load_with_file({}).find("zero byte"), std::string::npos);
  write_file("data_dir = ['a', 'b']");
  EXPECT_EQ(load_with_file({}), path_ + ":1: data_dir: takes one path, not several");
}

TEST(FileText, Utf16_IsReadWholeOrLeftAsItIs) {
  using namespace std::string_literals;
  EXPECT_EQ(plain_file_text("\xff\xfe\xe4\0\xac\x20\x3d\xd8\0\xde\r\0\n\0"s), "ä€😀\n");
  for (const std::string& broken : {"\xff\xfex\0y"s, "\xff\xfex\0\x3d\xd8"s})
    EXPECT_EQ(plain_file_text(broken), broken);
}

TEST_F(SettingsTest, File_Missing_Refused) {
  EXPECT_EQ(load_with_file({}), "cannot read " + path_ + ": No such file or directory");
  EXPECT_EQ(load({"--config", testing::TempDir()}),
            "cannot read " + testing::TempDir() + ": Is a directory");
}

TEST_F(SettingsTest, Flags_BothFormsSwitchesAndLists) {
  ASSERT_EQ(load({"--data-dir=x=y", "--insecure", "--allow-host", "a", "--allow-host", "b,c",
                  "left", "--", "--over"}),
            "");
  EXPECT_EQ(settings_.text("data-dir"), "x=y");
  EXPECT_TRUE(settings_.on("insecure"));
  EXPECT_EQ(settings_.list("allow-host"), (std::vector<std::string>{"a", "b", "c"}));
  EXPECT_EQ(settings_.positional(), (std::vector<std::string>{"left", "--over"}));
}

TEST_F(SettingsTest, Flags_Wrong_Named) {
  EXPECT_EQ(load({"--frobnicate"}), "unknown flag --frobnicate; see --help");
  EXPECT_EQ(load({"--http"}), "--http needs a value; see --help");
  EXPECT_EQ(load({"--insecure=maybe"}), "--insecure: \"maybe\" is neither true nor false");
  EXPECT_EQ(load({"--memory", "5MiB5"}),
            "--memory: \"5MiB5\" is not a size, such as 64MiB; the units are B, kB, MB, GB, TB, "
            "KiB, MiB, GiB and TiB");
  EXPECT_EQ(load({"--memory", "2GiB"}), "--memory: 2GiB is out of range: 1MiB .. 1GiB");
}

TEST_F(SettingsTest, Flags_Misspelt_NearNameIsTold) {
  EXPECT_EQ(load({"--datadir=x"}), "unknown flag --datadir; did you mean --data-dir?");
  ASSERT_EQ(load({"\u2013http", "x"}), "");
  EXPECT_EQ(
      settings_.unexpected(),
      "unexpected argument \"\u2013http\"; it has \u2013 (U+2013), which is not ASCII; retype it");
}

TEST_F(SettingsTest, Flags_WithOneDash_NearNameIsTold) {
  ASSERT_EQ(load({"-http", "x"}), "");
  EXPECT_EQ(settings_.unexpected(), "unexpected argument \"-http\"; did you mean --http?");
}

TEST_F(SettingsTest, Flags_WhatIsNoName_IsNotRepeated) {
  for (const char* secret : {"-----BEGIN PRIVATE KEY-----\nMIIE", "--pass word", "--p\xc3\xa4ss"}) {
    const std::string error = load({secret});
    EXPECT_EQ(error,
              "a word that begins with -- is no flag; behind the word -- it would be an argument");
  }
}

TEST_F(SettingsTest, Flags_ValueLeftOut_NextFlagIsNoValue) {
  EXPECT_EQ(load({"--data-dir", "--insecure"}), "--data-dir needs a value; see --help");
  EXPECT_EQ(
      load({"--prefix", "--insecure"}),
      "--prefix needs a value, but a flag follows; if that is the value, write --prefix=VALUE");
  ASSERT_EQ(load({"--prefix", "--no-flag-of-ours"}), "");
  ASSERT_EQ(load({"--prefix=--insecure"}), "");
  EXPECT_EQ(settings_.text("prefix"), "--insecure");
  EXPECT_FALSE(settings_.on("insecure"));
}

TEST_F(SettingsTest, Flags_LiteralWord_IsNoFlag) {
  ASSERT_FALSE(settings_.load(
      {"key", "--http", "--insecure"}, [](const std::string&) { return std::nullopt; }, 1));
  EXPECT_EQ(settings_.positional(), (std::vector<std::string>{"key", "--http"}));
  EXPECT_TRUE(settings_.on("insecure"));
}

// As docker --env-file and systemd hand them on, and as a file saved on Windows ends its lines.
TEST_F(SettingsTest, Environment_QuotesAndLineEndsKept_Taken) {
  environment_ = {{"CAIRN_DATA_DIR", "\"/var/lib/x\""},
                  {"CAIRN_HTTP", "'127.0.0.1:8001'\r"},
                  {"CAIRN_PARTITIONS", "\"3\""},
                  {"CAIRN_INSECURE", "Yes"},
                  {"CAIRN_HEARTBEAT", ""}};
  ASSERT_EQ(load({}), "");
  EXPECT_EQ(settings_.text("data-dir"), "/var/lib/x");
  EXPECT_EQ(settings_.text("http"), "127.0.0.1:8001");
  EXPECT_EQ(settings_.number("partitions"), 3u);
  EXPECT_TRUE(settings_.on("insecure"));
  EXPECT_EQ(settings_.duration("heartbeat"), std::chrono::milliseconds(50));
}

TEST_F(SettingsTest, Path_OnlyAShellWouldUnderstand_Refused) {
  for (const char* path : {"~/data", "~other/data", "$HOME/data", "/srv/${NAME}"})
    EXPECT_NE(load({std::string("--data-dir=") + path}), "") << path;
  const std::string home = std::getenv("HOME") ? std::getenv("HOME") : "";
  if (!home.empty()) {
    EXPECT_NE(load({"--data-dir=~/data"}).find("write " + home + "/data"), std::string::npos);
  }
}

TEST_F(SettingsTest, Path_ThatExists_TakenAsItIs) {
  const std::string odd = testing::TempDir() + "\"settings test $HOME\"";
  std::filesystem::create_directory(odd);
  EXPECT_EQ(load({"--data-dir", odd}), "");
  EXPECT_EQ(settings_.text("data-dir"), odd);
  std::filesystem::remove(odd);
}

TEST_F(SettingsTest, List_AsPeoplePasteIt_Taken) {
  const std::vector<std::string> names{"a", "b", "c"};
  for (const char* text : {"a, b ,c,", R"("a","b","c")", "'a,b,c'"}) {
    ASSERT_EQ(load({std::string("--allow-host=") + text}), "");
    EXPECT_EQ(settings_.list("allow-host"), names) << text;
  }
}

TEST_F(SettingsTest, Value_WithALookAlike_NamesIt) {
  for (const auto& [flag, named] : {std::pair{"--allow-host=\u00a0a", "U+00A0"},
                                    {"--allow-host=a\uff0cb", "\uff0c (U+FF0C)"},
                                    {"--allow-host=\u201ca,b\u201d", "\u201c (U+201C)"},
                                    {"--partitions=\uff12", "U+FF12"}})
    EXPECT_NE(load({flag}).find(named), std::string::npos) << flag;
  ASSERT_EQ(load({"--allow-host=zürich"}), "");
  EXPECT_EQ(settings_.text("allow-host"), "zürich");
}

TEST_F(SettingsTest, File_Utf16WithoutItsMark_Refused) {
  write_file(std::string("a\0=\0001\0", 6));
  EXPECT_EQ(load_with_file({}).find(path_ + ":1: "), 0u);
}

TEST_F(SettingsTest, File_WhatTomlQuotedWrites_IsReadBack) {
  std::string text = "ä€😀\u0085\u2028";
  for (int c = 1; c < 128; ++c) text += static_cast<char>(c);
  write_file("data_dir = " + toml_quoted(text));
  ASSERT_EQ(load_with_file({}), "");
  EXPECT_EQ(settings_.text("data-dir"), text);
  EXPECT_EQ(toml_quoted(""), R"("")");
  EXPECT_EQ(toml_quoted(R"(C:\ü "a")"), R"("C:\\ü \"a\"")");
}

TEST_F(SettingsTest, File_AsEditorsSaveIt_Taken) {
  const std::string plain = "# caf\xc3\xa9\npartitions = 2\nhttp = 'a:1'";
  std::string wide, crlf, cr;
  for (const char16_t c : std::u16string(u"\ufeff# caf\u00e9\r\npartitions = 2\r\nhttp = 'a:1'")) {
    wide += static_cast<char>(c & 0xff);
    wide += static_cast<char>(c >> 8);
  }
  for (const char c : plain) {
    crlf += c == '\n' ? "\r\n" : std::string(1, c);
    cr += c == '\n' ? '\r' : c;
  }
  for (const std::string& text : {plain, "\xef\xbb\xbf" + plain, wide, crlf, cr}) {
    write_file(text);
    ASSERT_EQ(load_with_file({}), "") << text;
    EXPECT_EQ(settings_.number("partitions"), 2u);
    EXPECT_EQ(settings_.text("http"), "a:1");
  }
}

TEST_F(SettingsTest, File_CurlyQuotes_Named) {
  write_file("http = 'a:1'\ndata_dir = \u201cd1\u201d\n");
  const std::string error = load_with_file({});
  EXPECT_EQ(error.find(path_ + ":2: "), 0u) << error;
  EXPECT_NE(error.find("it has \u201c (U+201C)"), std::string::npos) << error;
}

TEST_F(SettingsTest, File_OfAnOldCodePageOrWithOddBlanks_SaysWhatToDo) {
  write_file("# caf\xe9\nhttp = 'a:1'\n");
  EXPECT_NE(load_with_file({}).find("save the file as UTF-8"), std::string::npos);
  write_file("http\u00a0= 'a:1'\n");
  EXPECT_NE(load_with_file({}).find("U+00A0"), std::string::npos);
}

TEST(UnreadVariables, MisspeltOnesAreToldButNotThoseOfKubernetes) {
  const std::vector<std::string> known{"CAIRN_DATA_DIR", "CAIRN_HTTP"};
  const std::vector<std::string> environment{"CAIRN_DATADIR=/x", "CAIRN_HTTP=a:1",
                                             "PATH=/bin",        "CAIRN_PORT=tcp://10.0.0.1:8001",
                                             "CAIRN_ELSE=1",     "CAIRN_SERVICE_HOST=10.0.0.1"};
  EXPECT_EQ(unread_variables(environment, known, false),
            (std::vector<std::string>{
                "the variable CAIRN_DATADIR sets nothing; did you mean CAIRN_DATA_DIR?",
                "the variable CAIRN_ELSE sets nothing"}));
  EXPECT_EQ(unread_variables(environment, known, true).size(), 1u);
}

TEST_F(SettingsTest, Environment_BadValue_NamesVariable) {
  environment_["CAIRN_PARTITIONS"] = "many";
  EXPECT_EQ(load({}), "CAIRN_PARTITIONS: \"many\" is not a number");
}

TEST_F(SettingsTest, PrintConfig_ReadBack_SameValues) {
  environment_["CAIRN_PARTITIONS"] = "3";
  ASSERT_EQ(load({"--data-dir", "a \"b\"", "--insecure", "--heartbeat", "70ms"}), "");
  const std::string printed = settings_.print_config();
  EXPECT_NE(printed.find("partitions = 3  # CAIRN_PARTITIONS\n"), std::string::npos) << printed;
  EXPECT_NE(printed.find("heartbeat = \"70ms\"  # --heartbeat\n"), std::string::npos) << printed;
  EXPECT_NE(printed.find("memory = \"64MiB\"  # default\n"), std::string::npos) << printed;

  environment_.clear();
  write_file(printed);
  ASSERT_EQ(load_with_file({}), "");
  EXPECT_EQ(settings_.text("data-dir"), "a \"b\"");
  EXPECT_EQ(settings_.number("partitions"), 3u);
  EXPECT_TRUE(settings_.on("insecure"));
}

TEST_F(SettingsTest, Help_NamesEachSettingWithItsDefault) {
  const std::string help = settings_.help();
  EXPECT_NE(help.find("--partitions N"), std::string::npos);
  EXPECT_NE(help.find("(default 50ms)"), std::string::npos);
}

}  // namespace
}  // namespace cairn::tools
