// A program's settings: one table says what there is; values come from flags, which beat CAIRN_*
// variables, which beat the files of --config, which beat the default. A later file beats an
// earlier one.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

struct Setting {
  enum class Kind {
    kText,    // bytes as they are: a key, say
    kWord,    // a name, an address
    kPath,    // a file or directory
    kList,    // words with commas between them
    kPaths,   // the same of directories
    kSwitch,  // true or false
    kNumber,
    kBytes,
    kDuration,
  };

  std::string name;  // "data-dir": flag --data-dir, key data_dir, variable CAIRN_DATA_DIR
  Kind kind = Kind::kText;
  std::string argument;  // what the help calls the value: "DIR"
  std::string fallback;  // the default, as it would be written; empty: none
  std::string help;
  std::uint64_t min = 0;  // of numbers, bytes and milliseconds
  std::uint64_t max = UINT64_MAX;
  bool flag_only = false;        // neither in the file nor in the environment
  std::string fallback_comment;  // what the help says instead of the default
  std::string zero_word{};       // of a time or a size: it stands for 0, even outside the range
  bool is_scaled = false;        // A number may end with k, M or G.
  bool adds_up = false;          // Repeated flags are joined by commas, as those of a list are.
  bool passes_flags = false;     // Its value is flags for another program.
};

class Settings {
 public:
  explicit Settings(std::vector<Setting> table);

  using Environment = std::function<std::optional<std::string>(const std::string&)>;
  /// The process's own environment.
  static Environment process_environment();

  /// Reads all layers; the arguments are without the program's name. What is no flag is kept in
  /// positional(); "-h" is --help; the argument at `literal` is no flag, whatever it looks like. An
  /// answer is an error that names the flag, the variable, or file, line and key.
  [[nodiscard]] std::optional<std::string> load(const std::vector<std::string>& arguments,
                                                const Environment& environment,
                                                std::size_t literal = SIZE_MAX);

  /// Gives a setting another value, or returns what is wrong with that.
  [[nodiscard]] std::optional<std::string> replace(const std::string& name, std::string text,
                                                   std::string origin);
  /// Takes a value and its origin from settings with the same table.
  void take(const std::string& name, const Settings& other) { values_[name] = other.value(name); }
  [[nodiscard]] const std::vector<Setting>& table() const { return table_; }
  /// Returns the files that load() has read.
  [[nodiscard]] const std::vector<std::string>& files() const { return files_; }

  /// Returns a sentence for each flag whose value a repetition has replaced with another.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  /// Returns a sentence for each variable that has overridden another value in one of those files.
  [[nodiscard]] std::vector<std::string> overridden_by_variables() const;

  [[nodiscard]] const std::string& text(std::string_view name) const;
  [[nodiscard]] std::vector<std::string> list(std::string_view name) const;
  [[nodiscard]] bool on(std::string_view name) const;
  [[nodiscard]] std::uint64_t number(std::string_view name) const;  // bytes as well
  [[nodiscard]] std::chrono::milliseconds duration(std::string_view name) const;
  /// Was it set anywhere, or is it the default?
  [[nodiscard]] bool given(std::string_view name) const;
  /// Says whether the setting has this value, in any spelling: 1s is 1000ms.
  [[nodiscard]] bool equals(std::string_view name, const std::string& other) const;
  /// For an error found later: where the value came from, as "cairn.toml:3: heartbeat".
  [[nodiscard]] std::string where(std::string_view name) const;

  [[nodiscard]] const std::vector<std::string>& positional() const { return positional_; }
  /// For a program that takes no other words than flags: what is wrong if there is one.
  [[nodiscard]] std::optional<std::string> unexpected() const;
  /// Is the word a flag of this program, as "--name" or "--name=value"? The number of words that it
  /// takes then, else 0.
  [[nodiscard]] std::size_t words_of_flag(std::string_view word) const;
  /// The variables that set something, such as CAIRN_DATA_DIR.
  [[nodiscard]] std::vector<std::string> variables() const;
  /// A line or more for each setting.
  [[nodiscard]] std::string help() const;
  /// What --print-config prints: a file for --config with the origin of each value beside it.
  [[nodiscard]] std::string print_config() const;

 private:
  struct Value {
    std::string text;
    std::string origin;  // "--data-dir", "CAIRN_DATA_DIR", "cairn.toml:3: data_dir"; empty: default
  };

  const Setting* find(std::string_view name) const;
  const Setting* find_key(std::string_view key) const;
  /// What to say of a flag or a key of the file that is none; the names are shown behind `before`.
  [[nodiscard]] std::string names_near(std::string_view name, std::string_view before) const;
  std::optional<std::string> set(const Setting& setting, std::string value, std::string origin);
  std::optional<std::string> load_flags(const std::vector<std::string>& arguments,
                                        std::size_t literal, std::map<std::string, Value>& flags);
  std::optional<std::string> load_file(const std::string& path);
  std::optional<std::string> load_environment(const Environment& environment);
  void keep_flag(const Setting& setting, const std::string& text, Value& slot);
  [[nodiscard]] std::string unknown_flag(std::string_view name) const;
  [[nodiscard]] bool may_be_value(const Setting& setting, const std::string& word) const;
  const Value& value(std::string_view name) const;

  std::vector<Setting> table_;
  std::map<std::string, Value, std::less<>> values_;
  std::map<std::string, Value, std::less<>> file_values_;  // before variables and flags were read
  std::vector<std::string> positional_;
  std::vector<std::string> files_;
  std::vector<std::string> warnings_;
};

}  // namespace cairn::tools
