#include "tools/lib/settings/token_flags.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "tools/lib/output/console.h"
#include "tools/lib/output/secrets.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/units.h"
#include "wal/port/paths.h"

namespace cairn::tools {
namespace {

constexpr std::size_t kTokenFileBytesMax = 16u << 10;
constexpr const char* kTokenCredential = "cairn-token";

/// A line break inside a token would end the field that carries it.
std::optional<std::string> take_token(std::string_view written, const std::string& origin,
                                      std::string& token) {
  const std::string_view text = unquoted(written);
  if (text.empty()) return origin + ": the token is empty";
  if (!std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; }))
    return origin + ": this is no token, which is one word of ASCII" + typographic_in(text);
  token = text;
  return std::nullopt;
}

std::string without_comment_lines(std::string_view text) {
  std::string rest;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
    if (!without_blanks(line).starts_with('#')) rest += line;
    text.remove_prefix(line.size());
  }
  return rest;
}

std::optional<std::string> read_token_file(const std::string& name, const std::string& origin,
                                           std::string& token) {
  std::string why;
  const auto text = read_file(credential_path(name), kTokenFileBytesMax, why);
  if (text) return take_token(without_comment_lines(plain_file_text(*text)), origin, token);
  // The reason names the file, and this name may be a token that was put behind the wrong flag.
  const bool may_be_token = name.contains("cairn_") && name.size() > 40;
  return origin + ": " + (may_be_token ? "the file cannot be read; a token goes to --token" : why);
}

bool is_given_as_flag(const Settings& settings, const char* name) {
  return settings.given(name) && settings.where(name).starts_with("--");
}

bool is_token_given_itself(const Settings& settings) {
  return is_given_as_flag(settings, "token") ||
         (!settings.text("token").empty() && !is_given_as_flag(settings, "token-file"));
}

}  // namespace

std::vector<Setting> token_flags() {
  return {{.name = "token-file",
           .kind = Setting::Kind::kPath,
           .argument = "FILE",
           .help = "a file with the token that says who asks; also CAIRN_TOKEN_FILE"},
          {.name = "token",
           .argument = "TOKEN",
           .help = "the token itself, which other users can see in ps; better CAIRN_TOKEN"}};
}

std::optional<std::string> read_token(const Settings& settings, std::string& token) {
  if (is_given_as_flag(settings, "token") && is_given_as_flag(settings, "token-file"))
    return "--token and --token-file contradict each other";
  if (is_token_given_itself(settings))
    return take_token(settings.text("token"), settings.where("token"), token);
  if (!settings.text("token-file").empty())
    return read_token_file(settings.text("token-file"), settings.where("token-file"), token);
  if (credential_path(kTokenCredential) == kTokenCredential) return std::nullopt;
  return read_token_file(kTokenCredential, "the credential cairn-token", token);
}

std::function<std::string()> token_rereader(const Settings& settings) {
  const std::string& given = settings.text("token-file");
  const std::string name = given.empty() ? kTokenCredential : given;
  std::error_code unknown;
  // A pipe has nothing more to give, and opening it again may block.
  if (is_token_given_itself(settings) || name == "-" ||
      !std::filesystem::is_regular_file(port::native_path(credential_path(name)), unknown))
    return nullptr;
  return [name] {
    std::string token;
    return read_token_file(name, "", token).has_value() ? "" : token;
  };
}

void entrust(Endpoint& endpoint, const std::string& token) {
  static std::atomic<bool> warned{false};
  endpoint.token = token;
  if (token.empty() || endpoint.https || endpoint.is_loopback() || warned.exchange(true)) return;
  say("warning: the token goes to " + endpoint.authority() +
      " without TLS, so anybody on the way can read it");
}

}  // namespace cairn::tools
