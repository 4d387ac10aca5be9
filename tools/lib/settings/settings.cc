#include "tools/lib/settings/settings.h"

#include <algorithm>
#include <cstdlib>
#include <stdexcept>

#include "tools/lib/settings/repeated_flag.h"
#include "tools/lib/settings/setting_values.h"
#include "tools/lib/settings/toml_file.h"
#include "tools/lib/text/near_name.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "wal/port/system.h"

namespace cairn::tools {
namespace {

std::string key_of(const Setting& setting) {
  std::string key = setting.name;
  for (char& c : key) {
    if (c == '-') c = '_';
  }
  return key;
}

/// Could it be a flag's name? Anything else is somebody's text, and never repeated.
bool looks_like_name(std::string_view text) {
  constexpr std::size_t kNameMax = 40;
  return text.size() <= kNameMax && std::all_of(text.begin(), text.end(), [](char c) {
           return c == '-' || c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
                  (c >= 'A' && c <= 'Z');
         });
}

bool may_be_empty(const Setting& setting) {
  using Kind = Setting::Kind;
  return setting.kind == Kind::kText || setting.kind == Kind::kWord || setting.kind == Kind::kList;
}

std::string_view name_of_flag(std::string_view word) {
  const std::string_view name = word.substr(std::min<std::size_t>(word.size(), 2));
  return name.substr(0, name.find('='));
}

std::string variable_of(const Setting& setting) {
  std::string variable = "CAIRN_" + key_of(setting);
  for (char& c : variable) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return variable;
}

}  // namespace

Settings::Settings(std::vector<Setting> table) : table_(std::move(table)) {
  for (const Setting& setting : table_) {
    const bool is_off = setting.kind == Setting::Kind::kSwitch && setting.fallback.empty();
    values_[setting.name] = {is_off ? "false" : setting.fallback, ""};
  }
}

Settings::Environment Settings::process_environment() {
  return port::variable;
}

const Setting* Settings::find(std::string_view name) const {
  for (const Setting& setting : table_) {
    if (setting.name == name) return &setting;
  }
  return nullptr;
}

const Setting* Settings::find_key(std::string_view key) const {
  for (const Setting& setting : table_) {
    if ((key_of(setting) == key || setting.name == key) && !setting.flag_only) return &setting;
  }
  return nullptr;
}

std::string Settings::names_near(std::string_view name, std::string_view before) const {
  std::vector<std::string> names;
  for (const Setting& setting : table_) {
    if (!before.empty()) {
      names.push_back(setting.name);
    } else if (!setting.flag_only) {
      names.push_back(key_of(setting));
    }
  }
  return did_you_mean(name, names, before);
}

std::optional<std::string> Settings::unexpected() const {
  if (positional_.empty()) return std::nullopt;
  // Other programs have "-http", and word processors make a long dash of "--".
  const std::string& word = positional_.front();
  const auto name = word.find_first_not_of('-');
  std::string advice = look_alike_in(word) ? typographic_in(word) : "";
  if (name != 0 && name != std::string::npos) advice += names_near(word.substr(name), "--");
  return "unexpected argument \"" + word + '"' + (advice.empty() ? "; see --help" : advice);
}

std::size_t Settings::words_of_flag(std::string_view word) const {
  if (!word.starts_with("--")) return 0;
  const Setting* setting = find(name_of_flag(word));
  if (!setting) return 0;
  const bool alone = setting->kind == Setting::Kind::kSwitch || word.find('=') != word.npos;
  return alone ? 1 : 2;
}

std::vector<std::string> Settings::variables() const {
  std::vector<std::string> names;
  for (const Setting& setting : table_) {
    if (!setting.flag_only || setting.name == "config") names.push_back(variable_of(setting));
  }
  return names;
}

std::optional<std::string> Settings::set(const Setting& setting, std::string value,
                                         std::string origin) {
  if (auto wrong = settle_value(setting, value)) return origin + ": " + *wrong;
  values_[setting.name] = {std::move(value), std::move(origin)};
  return std::nullopt;
}

std::optional<std::string> Settings::replace(const std::string& name, std::string text,
                                             std::string origin) {
  const Setting* const setting = find(name);
  if (setting == nullptr) return "there is no such setting";
  if (auto wrong = settle_value(*setting, text)) return wrong;
  values_[name] = {std::move(text), std::move(origin)};
  return std::nullopt;
}

std::optional<std::string> Settings::load(const std::vector<std::string>& arguments,
                                          const Environment& environment, std::size_t literal) {
  std::map<std::string, Value> flags;
  files_.clear();
  warnings_.clear();
  if (auto error = load_flags(arguments, literal, flags)) return error;
  const std::string place = files_.empty() ? "CAIRN_CONFIG" : "--config";
  if (find("config") && files_.empty()) files_.push_back(environment(place).value_or(""));
  for (std::string& path : files_) {
    if (auto wrong = settle_path(path)) return place + ": " + *wrong;
    if (path.empty()) continue;
    if (auto error = load_file(path)) return error;
  }
  std::erase(files_, "");
  file_values_ = values_;
  if (auto error = load_environment(environment)) return error;
  for (auto& [name, value] : flags) {
    if (auto error = set(*find(name), value.text, value.origin)) return error;
  }
  return std::nullopt;
}

std::optional<std::string> Settings::load_flags(const std::vector<std::string>& arguments,
                                                std::size_t literal,
                                                std::map<std::string, Value>& flags) {
  bool only_positional = false;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const bool short_help = word == "-h" && find("help") != nullptr;
    if (only_positional || i == literal || !(short_help || word.starts_with("--"))) {
      positional_.push_back(word);
      continue;
    }
    if (word == "--") {
      only_positional = true;
      continue;
    }
    const std::string name(short_help ? "help" : name_of_flag(word));
    const Setting* setting = find(name);
    if (!setting) return unknown_flag(name);
    const auto equals = word.find('=');
    std::string value;
    if (equals != std::string::npos) {
      value = word.substr(equals + 1);
    } else if (setting->kind == Setting::Kind::kSwitch) {
      value = "true";
    } else if (i + 1 < arguments.size() && may_be_value(*setting, arguments[i + 1])) {
      value = arguments[++i];
    } else if (i + 1 < arguments.size() && setting->kind == Setting::Kind::kText) {
      return word + " needs a value, but a flag follows; if that is the value, write " + word +
             "=VALUE";
    } else {
      return "--" + name + " needs a value; see --help";
    }
    if (name == "config") files_.push_back(value);
    keep_flag(*setting, value, flags[name]);
  }
  return std::nullopt;
}

/// A list may be given in pieces; of anything else the last one counts.
void Settings::keep_flag(const Setting& setting, const std::string& text, Value& slot) {
  const std::string flag = "--" + setting.name;
  const bool adds_up = setting.adds_up || setting.kind == Setting::Kind::kList ||
                       setting.kind == Setting::Kind::kPaths;
  if (!adds_up && !slot.origin.empty() && slot.text != text && setting.name != "config" &&
      std::ranges::count(warnings_, repeated_flag_warning(flag)) == 0)
    warnings_.push_back(repeated_flag_warning(flag));
  slot = {adds_up && !slot.text.empty() ? slot.text + "," + text : text, flag};
}

std::string Settings::unknown_flag(std::string_view name) const {
  if (!looks_like_name(name))
    return "a word that begins with -- is no flag; behind the word -- it would be an argument";
  const std::string near = names_near(name, "--");
  return "unknown flag --" + std::string(name) + (near.empty() ? "; see --help" : near);
}

/// After "--data-dir $DIR" with DIR unset comes the next flag, and a directory of its name.
bool Settings::may_be_value(const Setting& setting, const std::string& word) const {
  return setting.passes_flags || words_of_flag(word) == 0;
}

std::optional<std::string> Settings::load_file(const std::string& path) {
  TomlFile file = read_toml(path);
  if (!file.error.empty()) return file.error;
  for (TomlEntry& entry : file.entries) {
    const std::string place = path + ":" + std::to_string(entry.line);
    const Setting* found = find_key(entry.key);
    if (!found) return place + ": unknown key " + entry.key + names_near(entry.key, "");
    const std::string origin = place + ": " + entry.key;
    if (!entry.problem.empty()) return origin + ": " + entry.problem;
    if (entry.value.find('\0') != std::string::npos)
      return origin + ": the value has a zero byte, at which it would be cut";
    if (entry.has_several && found->kind == Setting::Kind::kPath)
      return origin + ": takes one path, not several";
    if (auto error = set(*found, std::move(entry.value), origin)) return error;
  }
  return std::nullopt;
}

std::optional<std::string> Settings::load_environment(const Environment& environment) {
  for (const Setting& setting : table_) {
    if (setting.flag_only) continue;
    const std::string variable = variable_of(setting);
    auto value = environment(variable);
    // An empty one, as ${NAME} of an unset NAME leaves it, can only mean a text that is empty.
    if (!value || (value->empty() && !may_be_empty(setting))) continue;
    if (auto error = set(setting, std::move(*value), variable)) return error;
  }
  return std::nullopt;
}

std::vector<std::string> Settings::overridden_by_variables() const {
  std::vector<std::string> sentences;
  for (const auto& [name, in_file] : file_values_) {
    const Setting& setting = *find(name);
    const Value& winner = value(name);
    if (in_file.origin.empty() || winner.origin != variable_of(setting) ||
        equals(name, in_file.text))
      continue;
    const auto shown = [&setting](const Value& one) {
      // A command or a URL may hold a secret.
      if (setting.kind == Setting::Kind::kText || one.text.find("://") != std::string::npos)
        return one.origin;
      return one.origin + " = " + toml_quoted(one.text);
    };
    sentences.push_back("the variable " + shown(winner) + " overrides " + shown(in_file) +
                        "; remove one of them");
  }
  return sentences;
}

bool Settings::equals(std::string_view name, const std::string& other) const {
  if (text(name) == other) return true;
  const Setting::Kind kind = find(name)->kind;
  if (kind == Setting::Kind::kDuration) return parse_duration(other) == duration(name);
  if (kind == Setting::Kind::kList) return split_list(other) == list(name);
  return (kind == Setting::Kind::kBytes || kind == Setting::Kind::kNumber) &&
         parse_bytes(other) == number(name);
}

const Settings::Value& Settings::value(std::string_view name) const {
  auto it = values_.find(name);
  if (it == values_.end()) throw std::logic_error("no setting is called " + std::string(name));
  return it->second;
}

const std::string& Settings::text(std::string_view name) const {
  return value(name).text;
}

std::vector<std::string> Settings::list(std::string_view name) const {
  return split_list(value(name).text);
}

bool Settings::on(std::string_view name) const {
  return value(name).text == "true";
}

std::uint64_t Settings::number(std::string_view name) const {
  return parse_bytes(value(name).text).value_or(0);
}

std::chrono::milliseconds Settings::duration(std::string_view name) const {
  return parse_duration(value(name).text).value_or(std::chrono::milliseconds(0));
}

bool Settings::given(std::string_view name) const {
  return !value(name).origin.empty();
}

std::string Settings::where(std::string_view name) const {
  const std::string& origin = value(name).origin;
  return origin.empty() ? "--" + std::string(name) : origin;
}

std::string Settings::help() const {
  constexpr std::size_t kColumn = 30;
  std::string out;
  for (const Setting& setting : table_) {
    std::string line = "  --" + setting.name;
    if (!setting.argument.empty()) line += " " + setting.argument;
    line += line.size() + 2 > kColumn ? "\n" + std::string(kColumn, ' ')
                                      : std::string(kColumn - line.size(), ' ');
    line += setting.help;
    const std::string& shown =
        setting.fallback_comment.empty() ? setting.fallback : setting.fallback_comment;
    if (!shown.empty()) line += " (default " + shown + ")";
    out += line + "\n";
  }
  return out;
}

std::string Settings::print_config() const {
  std::string out;
  for (const Setting& setting : table_) {
    if (setting.flag_only) continue;
    const Value& v = value(setting.name);
    const bool bare =
        setting.kind == Setting::Kind::kSwitch || setting.kind == Setting::Kind::kNumber;
    // An unset value stays out of force when this is read back as a file.
    if (v.text.empty() && v.origin.empty()) {
      out += "# " + key_of(setting) + " is not set\n";
      continue;
    }
    out += key_of(setting) + " = " + (bare ? v.text : toml_quoted(v.text)) + "  # " +
           (v.origin.empty() ? "default" : v.origin) + "\n";
  }
  return out;
}

}  // namespace cairn::tools
