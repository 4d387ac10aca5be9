#include "tools/kvd/data_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace cairn::tools {
namespace {

/// A directory that cannot be read may hold one.
bool may_hold_store(const std::string& dir) {
  std::error_code unknown;
  for (const char* name : {"/identity", "/wal", "/engine"})
    if (std::filesystem::exists(dir + name, unknown) || unknown) return true;
  return false;
}

/// Users are given by number, which means the same inside and outside a container.
std::string foreign_owner_text(const std::filesystem::path& path) {
  struct stat about {};
  if (::stat(path.c_str(), &about) != 0 || about.st_uid == ::geteuid() ||
      ::access(path.c_str(), R_OK | W_OK) == 0 || errno != EACCES)
    return "";
  return "; " + path.string() + " belongs to " +
         (about.st_uid == 0 ? "root" : "user " + std::to_string(about.st_uid)) +
         ", but kvd runs as user " + std::to_string(::geteuid());
}

}  // namespace

std::optional<std::string> apply_fallback_data_dir(Settings& settings) {
  const std::string fallback = Settings::process_environment()(kFallbackDataDir).value_or("");
  if (fallback.empty()) return std::nullopt;
  std::optional<std::string> warning;
  if (settings.given("data-dir")) {
    const std::string origin = settings.where("data-dir");
    std::error_code unknown;
    if (origin == "--data-dir" || origin == "CAIRN_DATA_DIR" || !may_hold_store(fallback) ||
        std::filesystem::equivalent(fallback, settings.text("data-dir"), unknown))
      return std::nullopt;
    warning = origin + " = " + settings.text("data-dir") + " is not used, because " + fallback +
              " (" + kFallbackDataDir +
              ") holds a store; move that store, or choose with CAIRN_DATA_DIR";
  }
  if (const auto wrong = settings.replace("data-dir", fallback, kFallbackDataDir))
    return std::string(kFallbackDataDir) + " is not used: " + *wrong;
  return warning;
}

std::string advice_on_owner(const std::string& data_dir) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  const fs::path dir = fs::absolute(data_dir, unknown);
  fs::path nearest = dir;
  while (nearest.has_relative_path() && !fs::exists(nearest, unknown))
    nearest = nearest.parent_path();
  std::string found = foreign_owner_text(nearest);
  for (fs::recursive_directory_iterator
           entry(dir, fs::directory_options::skip_permission_denied, unknown),
       end;
       found.empty() && entry != end; entry.increment(unknown))
    if (entry->path().filename() != "lost+found") found = foreign_owner_text(entry->path());
  if (found.empty()) return found;
  return found + (nearest == dir ? ": run" : ": create the directory, and run") + " chown -R " +
         std::to_string(::geteuid()) + ":" + std::to_string(::getegid()) + " " + dir.string();
}

}  // namespace cairn::tools
