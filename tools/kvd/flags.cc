#include "tools/kvd/flags.h"

#include <algorithm>
#include <concepts>
#include <limits>
#include <utility>
#include <variant>

#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

using std::chrono::milliseconds;

/// Gives a setting the kind and the default that fit a field's type.
struct FieldDescriber {
  using Kind = Setting::Kind;

  template <std::unsigned_integral Amount>
  void operator()(const Amount* amount) const {
    if (unit == kv::OptionRange::Unit::kBytes)
      describe(Kind::kBytes, format_bytes(*amount), "SIZE");
    else
      describe(Kind::kNumber, std::to_string(*amount), "N");
    setting.max = std::min<std::uint64_t>(setting.max, std::numeric_limits<Amount>::max());
  }
  void operator()(const milliseconds* time) const {
    describe(Kind::kDuration, format_duration(*time), "TIME");
  }
  void operator()(const bool* on) const { describe(Kind::kSwitch, *on ? "true" : ""); }
  void operator()(kv::NegatedField field) const {
    describe(Kind::kSwitch, *field.on ? "" : "true");
  }
  void operator()(const std::string* word) const { describe(Kind::kWord, *word); }
  void operator()(const kv::WordField& field) const { describe(Kind::kWord, field.word); }
  void operator()(kv::PathField field) const { describe(Kind::kPath, *field.path); }
  void operator()(const std::vector<kv::Member>*) const { describe(Kind::kList); }
  void operator()(const std::vector<std::string>* list) const {
    describe(Kind::kList);
    for (const std::string& entry : *list)
      setting.fallback.append(setting.fallback.empty() ? "" : ",").append(entry);
  }

  void describe(Kind kind, std::string fallback = {}, const char* argument = "") const {
    setting.kind = kind;
    setting.fallback = std::move(fallback);
    if (setting.argument.empty()) setting.argument = argument;
  }

  kv::OptionRange::Unit unit;
  Setting& setting;
};

/// Writes a flag's value to a field. Settings has checked its form and its range.
struct FieldWriter {
  template <std::unsigned_integral Amount>
  void operator()(Amount* amount) {
    *amount = static_cast<Amount>(settings.number(flag));
  }
  void operator()(milliseconds* time) { *time = settings.duration(flag); }
  void operator()(bool* on) { *on = settings.on(flag); }
  void operator()(kv::NegatedField field) { *field.on = !settings.on(flag); }
  void operator()(std::string* word) { *word = settings.text(flag); }
  void operator()(const kv::WordField& field) { fault = field.set(settings.text(flag)); }
  void operator()(kv::PathField field) { *field.path = settings.text(flag); }
  void operator()(std::vector<std::string>* list) { *list = settings.list(flag); }
  void operator()(std::vector<kv::Member>* members) {
    for (const std::string& text : settings.list(flag)) {
      if (auto member = parse_member(text))
        members->push_back({member->id, std::move(member->peer)});
      else if (!fault)
        fault = '"' + text + "\" is not ID=HOST:PORT";
    }
  }

  const Settings& settings;
  const std::string& flag;
  std::optional<std::string> fault{};
};

}  // namespace

std::vector<Setting> settings_of(const kv::OptionTable& table) {
  std::vector<Setting> settings;
  for (const kv::OptionRow& row : table.rows()) {
    if (row.flag.empty()) continue;
    const kv::OptionRange range = row.details.flag_range.value_or(row.range);
    Setting setting{.name = row.flag,
                    .argument = row.details.argument,
                    .help = row.help,
                    .min = range.min,
                    .max = range.max,
                    .fallback_comment = row.details.default_note};
    std::visit(FieldDescriber{range.unit, setting}, row.field);
    if (setting.kind != Setting::Kind::kNumber && row.details.zero_means != nullptr)
      setting.zero_word = row.details.zero_means;
    if (row.details.verbatim) setting.kind = Setting::Kind::kText;
    if (row.details.default_text != nullptr) setting.fallback = row.details.default_text;
    settings.push_back(std::move(setting));
  }
  return settings;
}

std::optional<std::string> write_fields(const Settings& settings, const kv::OptionTable& table) {
  for (const kv::OptionRow& row : table.rows()) {
    if (row.flag.empty()) continue;
    const bool has_no_default =
        row.details.default_text != nullptr && *row.details.default_text == 0;
    if (has_no_default && settings.text(row.flag).empty()) continue;
    FieldWriter writer{settings, row.flag};
    std::visit(writer, row.field);
    if (!writer.fault && row.details.entry_fault != nullptr) writer.fault = row.fault();
    if (writer.fault) return settings.where(row.flag) + ": " + *writer.fault;
  }
  return std::nullopt;
}

}  // namespace cairn::tools
