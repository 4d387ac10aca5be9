#include "kv/engine/core/database_label.h"

#include <optional>

#include "kv/engine/core/keyspace.h"

namespace cairn::kv {

EngineResult<void> DatabaseLabel::check(const EngineOptions& options, std::string* detail) {
  std::string bytes;
  const EngineResult<bool> found = database_.get(identity_key(), &bytes);
  if (!found) return found.error();
  if (!*found) {
    Cursor anything(database_, {}, nullptr, false);
    if (auto done = anything.status(); !done) return done;
    if (anything.valid()) {
      *detail = "the database has records but does not say whose it is";
      return database_.corrupt();
    }
    return write(kFirstLevel);
  }
  const std::optional<EngineIdentity> identity = decode_identity(bytes);
  if (!identity || identity->format == 0) {
    *detail = "the database's identity record is damaged";
    return database_.corrupt();
  }
  if (identity->format > options.feature_level) {
    *detail = "the database is at feature level " + std::to_string(identity->format) +
              ", and this node offers only " + std::to_string(options.feature_level) +
              (identity->format > kNewestLevel
                   ? ": run a newer version"
                   : ": a level cannot be lowered, so raise or remove --feature-level");
    return EngineError::kNewerFormat;
  }
  adopt(identity->format);
  if (identity->cluster == cluster_ && identity->node == node_) return {};
  if (options.takes_over && identity->node == node_) return write(identity->format);
  *detail = "the database belongs to node " + std::to_string(identity->node) +
            " of another cluster or is another node's";
  return EngineError::kForeign;
}

EngineResult<void> DatabaseLabel::raise(FeatureLevel level) {
  if (level <= level_) return {};
  return write(level);
}

EngineResult<void> DatabaseLabel::write(FeatureLevel level) {
  RecordBatch batch;
  batch.put(identity_key(), encode_identity({level, cluster_, node_}));
  if (auto done = database_.write(batch, {}); !done) return done;
  adopt(level);
  return {};
}

void DatabaseLabel::adopt(FeatureLevel level) {
  level_ = level;
  if (level >= kCompressionLevel) database_.allow_compression();
  if (level >= kValueFilesLevel) database_.allow_value_files();
}

}  // namespace cairn::kv
