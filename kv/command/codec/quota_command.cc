#include "kv/command/codec/quota_command.h"

#include <algorithm>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/count_text.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kQuotaRecordForm = 1;
constexpr std::uint8_t kLeavingQuotaForm = 2;

void append_volume(std::string& out, const Volume& volume) {
  append_le(out, volume.keys);
  append_le(out, volume.bytes);
}

Volume read_volume(ByteReader& in) {
  return {in.le<std::uint64_t>(), in.le<std::uint64_t>()};
}

}  // namespace

const char* bound_passed(const Volume& used, const Volume& growth, const Volume& bound) {
  if (growth.keys > bound.keys - std::min(used.keys, bound.keys)) return "keys_max";
  if (growth.bytes > bound.bytes - std::min(used.bytes, bound.bytes)) return "bytes_max";
  return nullptr;
}

void append_quota_record(std::string& out, const QuotaRecord& record) {
  append_le(out, record.leaving ? kLeavingQuotaForm : kQuotaRecordForm);
  append_le(out, static_cast<std::uint8_t>(record.state));
  append_le(out, record.ballot);
  for (const Volume& volume : {record.limit, record.share, record.used}) append_volume(out, volume);
  if (const auto& leaving = record.leaving) {
    for (const Volume& volume : {leaving->used, leaving->share}) append_volume(out, volume);
    append_le<std::uint8_t>(out, leaving->uncounted ? 1 : 0);
    if (leaving->uncounted) append_sized(out, *leaving->uncounted);
  }
  if (record.uncounted) append_sized(out, *record.uncounted);
}

std::optional<QuotaRecord> decode_quota_record(std::string_view bytes) {
  ByteReader in(bytes);
  const auto form = in.le<std::uint8_t>();
  if (form != kQuotaRecordForm && form != kLeavingQuotaForm) return std::nullopt;
  QuotaRecord record;
  record.state = static_cast<QuotaRecord::State>(in.le<std::uint8_t>());
  record.ballot = in.le<std::uint64_t>();
  for (Volume* volume : {&record.limit, &record.share, &record.used}) *volume = read_volume(in);
  if (form == kLeavingQuotaForm) {
    record.leaving = QuotaRecord::Leaving{read_volume(in), read_volume(in)};
    if (in.le<std::uint8_t>() != 0) record.leaving->uncounted = std::string(in.sized());
  }
  if (!in.rest().empty()) record.uncounted = std::string(in.sized());
  if (!in.done() || record.state > QuotaRecord::State::kRemoving) return std::nullopt;
  if (record.uncounted && record.uncounted->size() > kCommandKeyBytesMax) return std::nullopt;
  return record;
}

std::string encode_quota_records(const QuotaRecords& records) {
  std::string out, bytes;
  for (const auto& [prefix, record] : records) {
    bytes.clear();
    append_quota_record(bytes, record);
    append_sized(out, prefix);
    append_sized(out, bytes);
  }
  return out;
}

std::optional<QuotaRecords> decode_quota_records(std::string_view bytes) {
  QuotaRecords records;
  for (ByteReader in(bytes); !in.rest().empty();) {
    const std::string_view prefix = in.sized();
    std::optional<QuotaRecord> record = decode_quota_record(in.sized());
    if (!record) return std::nullopt;
    records.emplace(prefix, std::move(*record));
  }
  return records;
}

void plain_fields(auto& f, OfType<QuotaCommand> auto& x) {
  f(x.kind, x.at_home, x.ballot, x.volume.keys, x.volume.bytes, x.prefix);
}

Command quota_command(const QuotaCommand& command) {
  Command out;
  out.kind = CommandKind::kTable;
  out.level = kAccessLevel;
  out.table = kQuotaTable;
  out.epoch = command.epoch;
  out.record = to_plain_form(command);
  return out;
}

std::optional<QuotaCommand> decode_quota_command(std::string_view bytes) {
  using Kind = QuotaCommand::Kind;
  QuotaCommand command;
  if (!read_plain_form(bytes, command) || command.kind < Kind::kSet || command.kind > Kind::kDrop ||
      command.prefix.size() > kCommandKeyBytesMax)
    return std::nullopt;
  return command;
}

Answer shortfall_answer(const Shortfall& shortfall) {
  Answer answer;
  answer.error = Errc::kOverloaded;
  append_volume(answer.record, shortfall.growth);
  answer.record += shortfall.prefix;
  return answer;
}

std::optional<Shortfall> shortfall_of(const Answer& answer) {
  ByteReader in(answer.record);
  const Volume growth = read_volume(in);
  if (!is_shortfall(answer) || !in.ok()) return std::nullopt;
  return Shortfall{std::string(in.rest()), growth};
}

Answer quota_exceeded_answer(std::string_view bound, std::string_view prefix, const Volume& limit) {
  constexpr std::size_t kShownMax = 128;
  std::string shown(prefix.substr(0, kShownMax));
  std::ranges::replace_if(
      shown, [](char c) { return c < ' ' || c > '~'; }, '?');
  if (prefix.size() > kShownMax) shown += "...";
  const std::string most =
      bound == "keys_max" ? count_text(limit.keys, "key") : std::to_string(limit.bytes) + " bytes";
  Answer answer;
  answer.error = Errc::kQuotaExceeded;
  answer.member = bound;
  answer.record = "the prefix \"" + shown + "\" would hold more than its quota of " + most +
                  ": delete keys, or raise the quota";
  return answer;
}

}  // namespace cairn::kv
