// A store whose transactions are measured. A failure throws, and a conflict is retried.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "benchmarks/embedded/contender.h"

namespace cairn::embedded {

/// One thread's connection. Each call but compact() is one serializable transaction.
class Session {
 public:
  virtual ~Session() = default;

  virtual void load(std::span<const Record> records) = 0;
  virtual void compact() = 0;
  /// Reads keys that exist, one after the other.
  [[nodiscard]] virtual std::vector<std::string> read(std::span<const std::string> keys) = 0;
  /// Reads two decimal numbers, and moves 1 from the first to the second.
  virtual void transfer(const std::string& from, const std::string& to) = 0;
  /// Removes the first key of kQueue, and returns its value.
  [[nodiscard]] virtual std::optional<std::string> claim() = 0;
};

/// The prefix of the jobs, and the first key after them.
inline constexpr std::string_view kQueue = "queue/", kQueueEnd = "queue0";

/// Keeps a store open, and must outlive the sessions that it makes.
using Connect = std::function<std::unique_ptr<Session>()>;

[[nodiscard]] Connect connect_cairn(const std::string& directory, Sync sync);
[[nodiscard]] Connect connect_rocksdb(const std::string& directory, Sync sync);
[[nodiscard]] Connect connect_sqlite(const std::string& directory, Sync sync);

}  // namespace cairn::embedded
