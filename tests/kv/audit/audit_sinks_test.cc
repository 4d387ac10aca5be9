// The audit log's real file. tests/process/access/audit_test.py has syslog and a disk that is full.
#include "kv/store/host/audit_sinks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>

namespace cairn::kv {
namespace {

namespace fs = std::filesystem;

class AuditFileTest : public testing::Test {
 protected:
  AuditFileTest() {
    EXPECT_NE(::mkdtemp(directory.data()), nullptr);
    path = directory + "/audit.log";
  }
  ~AuditFileTest() override { fs::remove_all(directory); }

  void open(std::uint64_t bytes_max = 0, std::uint32_t kept = 2) {
    sink = open_audit_sink({.log = path, .file_bytes_max = bytes_max, .files_kept = kept}).value();
  }
  void write(const std::string& lines) const {
    const AuditSink::Written written = sink->write(lines);
    EXPECT_EQ(written.error, "");
    EXPECT_EQ(written.bytes, lines.size());
  }
  [[nodiscard]] std::string text(const std::string& suffix = "") const {
    std::ifstream file(path + suffix);
    return file ? std::string(std::istreambuf_iterator<char>(file), {}) : "absent";
  }

  std::string directory = (fs::temp_directory_path() / "cairn-audit-XXXXXX").string();
  std::string path;
  std::unique_ptr<AuditSink> sink;
};

TEST_F(AuditFileTest, Rotation_SplitsBetweenLines_AndDropsTheOldest) {
  open(10);
  write("old\nold\none\ntwo\na line beyond the size\n");
  write("end\n");
  EXPECT_EQ(text(), "end\n");
  EXPECT_EQ(text(".1"), "a line beyond the size\n");
  EXPECT_EQ(text(".2"), "one\ntwo\n");
  EXPECT_EQ(text(".3"), "absent");
  EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_read | fs::perms::owner_write);
}

TEST_F(AuditFileTest, Rotation_ThatFails_LosesNoOldFile) {
  open(4);
  write("one\n");
  fs::create_directories(path + ".2/in-the-way");
  write("two\n");
  for (int attempt = 0; attempt < 3; ++attempt) EXPECT_NE(sink->write("six\n").error, "");
  fs::remove_all(path + ".2");
  write("six\n");
  EXPECT_EQ(text(".2") + text(".1") + text(), "one\ntwo\nsix\n");
}

TEST_F(AuditFileTest, File_ThatAnotherProgramMovesOrTruncates_IsFollowed) {
  open();
  write("one\n");
  fs::rename(path, path + ".moved");
  write("two\n");
  EXPECT_EQ(text(".moved") + "|" + text(), "one\n|two\n");
  fs::resize_file(path, 0);
  write("three\n");
  EXPECT_EQ(text(), "three\n");
}

TEST_F(AuditFileTest, HalfALineOfACrash_DoesNotSpoilTheNext) {
  std::ofstream(path) << "whole\nhal";
  open();
  write("next\n");
  open();
  write("last\n");
  EXPECT_EQ(text(), "whole\nhal\nnext\nlast\n");
}

TEST_F(AuditFileTest, Link_IsNeverRotated) {
  fs::create_symlink(path + ".target", path);
  open(4);
  write("one\ntwo\n");
  EXPECT_TRUE(fs::is_symlink(path));
  EXPECT_EQ(text(".target"), "one\ntwo\n");
}

TEST_F(AuditFileTest, Path_ThatCannotServe_IsNamed) {
  for (const std::string& kind : {std::string(), std::string("syslog:")}) {
    const auto opened = open_audit_sink({.log = kind + directory + "/no/such"});
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Errc::kConfiguration);
    EXPECT_THAT(opened.error().detail, testing::HasSubstr("/no/such: No such file"));
  }
  EXPECT_EQ(syslog_socket_of("syslog"), "/dev/log");
  EXPECT_EQ(syslog_socket_of("./syslog"), std::nullopt);
}

}  // namespace
}  // namespace cairn::kv
