// Opening the engine of a node that serves clients.
#pragma once

#include <memory>
#include <string>

#include "kv/engine/core/keyed_hash.h"
#include "kv/engine/engine.h"

namespace cairn::kv {

class ChangeSink;
class Schema;

/// As Engine::open(), which serves who has no clients. `secret`: random, of this process alone. The
/// metadata table knows keys by it, and who knew it could make two keys one.
/// `schema` outlives the engine; null stands for the standard tables. `sink` may be null.
/// `reader` looks for runs of deleted keys (kv/engine/storage/run_finder.h). It may be null, and it
/// may drop its tasks or run them after the engine has gone.
[[nodiscard]] boost::system::result<std::unique_ptr<Engine>> open_engine(
    wal::FileSystem& files, const std::string& directory, std::uint64_t cluster_id,
    std::uint64_t node_id, const EngineOptions& options, const HashKey& secret,
    wal::Executor* background, std::string* detail, const Schema* schema = nullptr,
    std::shared_ptr<ChangeSink> sink = nullptr, wal::Executor* reader = nullptr);

}  // namespace cairn::kv
