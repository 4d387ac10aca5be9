#include "kv/engine/storage/values/table_survey.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "kv/engine/storage/values/value_format.h"

namespace cairn::kv {
namespace {

/// The overhead of a record in a LevelDB table: its sequence number, lengths and filter bits.
constexpr std::size_t kTableBytesPerRecord = 12;

class TableSurveyor {
 public:
  TableSurveyor(const PlacementRule& rule, ValueReader& values, TableSurvey& survey)
      : rule_(rule), values_(values), survey_(survey) {}

  leveldb::Status add(std::string_view key, std::string_view record) {
    survey_.record_bytes += key.size() + record.size();
    survey_.needed_bytes += kTableBytesPerRecord;
    if (block_.append(key).append(record).size() >= kTableBlockBytes) end_block();
    if (!is_item_key(key) || record.size() < kItemTrailerBytes) return {};
    const bool is_filed = is_placed(record);
    const std::size_t bytes = is_filed ? value_size_in(record) : record.size() - kItemTrailerBytes;
    if (!rule_.may_share_block(bytes)) {
      if (is_filed != rule_.is_large(bytes)) note_misplaced({std::string(key), bytes, is_filed});
      return {};
    }
    if (!sample_.is_full()) {
      std::string whole(record);
      if (is_filed)
        if (auto status = values_.load(whole, ValueReader::Reading::kAlone); !status.ok())
          return status;
      sample_.add(std::string_view(whole).substr(0, bytes));
    }
    run_.push_back({std::string(key), bytes, is_filed});
    if (run_.size() == SimilaritySample::kRunValues) end_run();
    return {};
  }

  void finish() {
    end_block();
    end_run();
    std::ranges::sort(survey_.misplaced, {}, &MisplacedValue::key);
  }

 private:
  struct Value {
    std::string key;
    std::size_t bytes = 0;
    bool is_filed = false;
  };

  void note_misplaced(Value value) {
    (value.is_filed ? survey_.bytes_to_tables : survey_.bytes_to_files) += value.bytes;
    survey_.misplaced.push_back({std::move(value.key), !value.is_filed});
  }

  void end_block() {
    survey_.needed_bytes += rule_.compresses ? compressed_size(block_) : block_.size();
    block_.clear();
  }

  void end_run() {
    const double excess = std::exchange(sample_, {}).gain() - SimilaritySample::kGainMin;
    for (Value& value : std::exchange(run_, {}))
      if ((value.is_filed ? excess : -excess) > SimilaritySample::kGainMargin)
        note_misplaced(std::move(value));
  }

  const PlacementRule rule_;
  ValueReader& values_;
  TableSurvey& survey_;
  std::string block_;
  std::vector<Value> run_;  // the values that `sample_` stands for
  SimilaritySample sample_;
};

}  // namespace

leveldb::Status survey_tables(const StoredRecords& records, const KeyRange& keys,
                              std::uint64_t bytes_max, const PlacementRule& rule,
                              ValueReader& values, TableSurvey* survey) {
  TableSurveyor surveyor(rule, values, *survey);
  leveldb::Status added;
  const auto visit = [&](std::string_view key, std::string_view record) {
    if (key >= keys.end) return false;
    if (survey->record_bytes + survey->bytes_to_tables >= bytes_max) {
      survey->next = key;
      return false;
    }
    added = surveyor.add(key, record);
    return added.ok();
  };
  const leveldb::Status walked = records.walk(keys.start, visit);
  surveyor.finish();
  return added.ok() ? walked : added;
}

}  // namespace cairn::kv
