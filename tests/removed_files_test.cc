// The search in removed files finds what it should, however a file goes.
#include "tests/removed_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>

namespace cairn {
namespace {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::EndsWith;
using testing::IsEmpty;

class RemovedFilesTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(directory_.data()), nullptr); }
  void TearDown() override { fs::remove_all(directory_); }

  std::string write(const std::string& name, const std::string& bytes, std::streamoff offset = 0) {
    std::string path = directory_ + "/" + name;
    std::ofstream(path).seekp(offset) << bytes;
    return path;
  }

  std::string directory_ = testing::TempDir() + "cairn-removed-XXXXXX";
  const std::string token_ = "cairn_" + std::string(64, 'a');
  const std::string key_ = "-----BEGIN PRIVATE KEY-----\r\n" + std::string(64, 'Q');
};

TEST_F(RemovedFilesTest, SecretInAFile_IsFoundHoweverTheFileGoes) {
  ::unlink(write("unlinked", "token=" + token_).c_str());
  EXPECT_THAT(take_secrets_of_removed_files(), ElementsAre(EndsWith("unlinked had a token")));
  fs::remove(write("removed", key_));
  EXPECT_THAT(take_secrets_of_removed_files(), ElementsAre(EndsWith("removed had a private key")));
  fs::rename(write("new", ""), write("replaced", token_ + " and more"));
  EXPECT_THAT(take_secrets_of_removed_files(), ElementsAre(EndsWith("replaced had a token")));
  write("behind-a-hole", token_, 5 << 20);
  write("across-pieces", std::string((1 << 20) - 10, 'x') + token_);
  fs::remove_all(directory_);
  EXPECT_EQ(take_secrets_of_removed_files().size(), 2u);
}

TEST_F(RemovedFilesTest, FilesThatAreMeantForASecret_AndNamesOfMetrics_Pass) {
  write("node.key", key_);
  write("token", token_ + "\n");
  write("metrics", "cairn_auth_refusals_total 0\ncairn_");
  fs::remove_all(directory_);
  EXPECT_THAT(take_secrets_of_removed_files(), IsEmpty());
}

}  // namespace
}  // namespace cairn
