// A new directory for a test's files, on any system.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <random>
#include <string>

namespace cairn {

/// Makes an empty, private directory whose name begins with `prefix`. The caller removes it.
inline std::string make_temporary_directory(const std::string& prefix) {
  std::random_device random;
  const std::string name = prefix + std::to_string(std::uint64_t{random()} << 32 | random());
  const std::filesystem::path path = std::filesystem::temp_directory_path() / name;
  EXPECT_TRUE(std::filesystem::create_directory(path));
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path.generic_string();
}

}  // namespace cairn
