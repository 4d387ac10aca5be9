// Options as a typed table: one row for each field. The library's range checks and kvd's flags,
// variables, settings file, help and --print-config all come from the rows, and the defaults from
// the fields themselves. A new option is its field and one row.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cairn/kv/option_ranges.h"
#include "cairn/kv/options.h"

namespace cairn::kv {

/// A string that names a file or a directory.
struct PathField {
  std::string* path;
};

/// A bool whose flag turns it off.
struct NegatedField {
  bool* on;
};

/// A value that is written as a word, such as an enumerator.
struct WordField {
  std::string word;  // the field's value when the row was made
  /// Sets the field, or returns what is wrong with the word.
  std::function<std::optional<std::string>(const std::string& word)> set;
};

/// Returns "a, b or c".
[[nodiscard]] std::string alternatives_text(const std::vector<std::string>& words);

/// Makes a WordField for an enum. `names` lists the enumerators in order, starting at value 0.
template <class Enum>
[[nodiscard]] WordField enum_field(Enum* field, std::initializer_list<const char*> names) {
  const std::vector<std::string> words(names.begin(), names.end());
  const auto present = static_cast<std::size_t>(*field);
  return {present < words.size() ? words[present] : "",
          [field, words](const std::string& word) -> std::optional<std::string> {
            for (std::size_t i = 0; i < words.size(); ++i) {
              if (words[i] != word) continue;
              *field = static_cast<Enum>(i);
              return std::nullopt;
            }
            return "must be " + alternatives_text(words);
          }};
}

/// Optional properties, which few rows need.
struct OptionDetails {
  /// The value's placeholder in the help, such as "DIR". Numbers, sizes and times have a default.
  const char* argument = "";
  /// If set, 0 is allowed besides the range, and this word says what it means. The flag of a time
  /// or of a size accepts the word.
  const char* zero_means = nullptr;
  /// The range that the command-line flag accepts, if it differs from the option's range.
  std::optional<OptionRange> flag_range{};
  /// Replaces the field's value as the flag's default. With "" the flag has none.
  const char* default_text = nullptr;
  /// What the help says in place of the default.
  const char* default_note = "";
  /// Returns what is wrong with an entry of a list.
  std::optional<std::string> (*entry_fault)(std::string_view entry) = nullptr;
  /// The option can change while the node runs. For Options see Services::options_changed().
  bool live = false;
  /// The option is specific to one machine, so it cannot be a cluster-wide setting.
  bool local = false;
  /// The string is taken as it is, with its quotes and blanks, and is never logged.
  bool verbatim = false;
};

/// The sections of the help, in their order.
enum class OptionTopic : std::uint8_t {
  kIdentity,
  kConsensus,
  kStorage,
  kRequests,
  kRetention,
  kHttp,
  kNativeProtocol,
  kTls,
  kLimits,
  kAudit,
  kOperating,
};

/// Describes one option. The row points into an options object, and must not outlive that object.
struct OptionRow {
  /// A pointer to the option's field. It has both `unsigned long` types, because on macOS
  /// std::size_t is the first and std::uint64_t the second.
  using Field =
      std::variant<unsigned long*, unsigned long long*, std::uint32_t*, std::chrono::milliseconds*,
                   bool*, std::string*, std::vector<std::string>*, std::vector<Member>*, PathField,
                   NegatedField, WordField>;

  std::string name;  // as a program writes the field: "client_limits.bytes_max"
  Field field;
  OptionRange range{};  // the valid values of a number, a size or a time
  std::string flag{};   // without the dashes; empty if kvd has no flag for the field
  std::string help{};
  OptionDetails details{};
  OptionTopic topic{};  // set by OptionTable::add()

  /// Returns the value of a number, a size or a time. A negative time is beyond every range.
  [[nodiscard]] std::optional<std::uint64_t> amount() const;
  /// Returns what is wrong with the field's present value.
  [[nodiscard]] std::optional<std::string> fault() const;
};

class OptionTable {
 public:
  /// Keeps the rows in the order of their topics, and within a topic in the order of the calls.
  void add(OptionTopic topic, std::vector<OptionRow> rows);
  [[nodiscard]] const std::vector<OptionRow>& rows() const { return rows_; }
  /// Fails with kConfiguration, naming the first field that has a fault.
  [[nodiscard]] Result<void> check() const;

 private:
  std::vector<OptionRow> rows_;
};

/// Returns the rows of a store's options (kv/command/types/option_rows.cc).
[[nodiscard]] OptionTable option_table(Options& options);

/// Rewrites kvd's flags in a message as option names for library users, so that `--peer` becomes
/// `Options::peer`. The flags of a kvctl command stay as they are.
[[nodiscard]] std::string with_option_names(std::string message);

}  // namespace cairn::kv
