// What the audit log knows of one request, and its form as lines of JSON. A record has no field
// that could hold a value or a token.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::kv {

/// The members of a JSON object, each with a comma before it. Texts may hold any bytes: those that
/// are not printable ASCII are percent-encoded as in a URL, so a line is always one line of ASCII
/// (hazard H7).
class AuditFields {
 public:
  /// Only the first 4,096 bytes of a text are kept. A longer text also gets a member NAME_bytes.
  AuditFields& text(std::string_view name, std::string_view bytes);
  /// Like text(), but adds nothing if `bytes` is empty.
  AuditFields& text_if_any(std::string_view name, std::string_view bytes);
  /// Writes the prefix, or the ends of a range.
  AuditFields& range(std::string_view prefix, std::string_view start, std::string_view end);
  AuditFields& number(std::string_view name, std::uint64_t value);
  /// Writes the number as a text, since it may not fit a double (hazard H8).
  AuditFields& id(std::string_view name, std::uint64_t value);
  AuditFields& flag(std::string_view name, bool value);

  [[nodiscard]] const std::string& json() const { return json_; }

 private:
  void begin(std::string_view name);

  std::string json_;
};

/// One thing that a request does, such as a put of one key. Each gets a line of its own.
struct AuditAct {
  enum class Branch : std::uint8_t { kAlways, kThen, kOtherwise };
  AuditFields fields{};
  Branch branch = Branch::kAlways;
};

struct AuditRecord {
  /// Adds an audited action, and returns its fields for the caller to fill in. Actions beyond
  /// `acts_max` are only counted.
  AuditFields& act(std::string_view action, AuditAct::Branch branch = AuditAct::Branch::kAlways);
  /// read() and act_or_read() add an action, and record whether the request only reads.
  AuditFields& read(std::string_view action) { return act_or_read(action, true); }
  AuditFields& act_or_read(std::string_view action, bool reads) {
    reads_only = reads;
    return act(action);
  }
  /// Says whether another action fits in the record. If not, counts an action as omitted.
  [[nodiscard]] bool has_room();

  AuditFields who{};
  std::vector<AuditAct> acts{};
  std::size_t acts_omitted = 0;
  AuditFields outcome{};
  /// The branch that a transaction has taken. The acts of the other branch get no line.
  std::optional<AuditAct::Branch> taken{};
  bool reads_only = false;
  bool is_txn = false;
  bool grants_lease = false;
  std::size_t acts_max = SIZE_MAX;
  AuditFields unused{};  // a sink for the fields of omitted acts
};

/// When and where a record is written, and its number among those of this process.
struct AuditStamp {
  std::uint64_t wall_ms = 0;
  std::uint64_t node = 0;
  std::uint64_t request = 0;
};

/// Appends the lines of a record, and returns their number.
std::size_t append_audit_lines(std::string& out, const AuditRecord& record,
                               const AuditStamp& stamp);

}  // namespace cairn::kv
