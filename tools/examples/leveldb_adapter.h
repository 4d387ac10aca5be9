// leveldb::DB on a Cairn store. Copy this file and leveldb_adapter.cc into a LevelDB program, and
// replace its DB::Open. Of the copies of the program in one cluster, one works and the others wait
// in open() to take over. docs/from-leveldb.md says what differs from LevelDB.
#pragma once

#include <cairn/kv/store.h>
#include <leveldb/db.h>

#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>

namespace cairn::leveldb_adapter {

struct Options {
  /// It is required, and should end the program, as by std::_Exit(1). It is called once, on any
  /// thread, when the program has lost the lock or can no longer tell what the database holds. No
  /// read fails until it has returned, and every call fails from then on. It must neither delete
  /// the database nor wait for a thread that uses it.
  std::function<void(const leveldb::Status& why)> on_lost{};
  /// The keys are stored below "{NAME}/", and the lock is "{NAME}".
  std::string name = "db";
  /// A standby takes over about this long after the working program has died. A program whose own
  /// disk has held a call up for this long loses the lock, if another node could work.
  std::chrono::milliseconds lock_ttl = std::chrono::seconds{10};
  /// How long open() waits for the lock. Empty: without a limit.
  std::optional<std::chrono::milliseconds> wait{};
  /// A stop request ends that wait. A program that handles SIGTERM needs it to end a standby.
  std::stop_token stop{};
  /// It is told what open() waits for, such as a majority or the lock's holder, after a second and
  /// at each change. It runs on a thread of the adapter, and not after open() has returned.
  std::function<void(const std::string& reason)> on_waiting{};
  /// It gets OK if all replicas work and have room, and otherwise an error, since a standby may
  /// then be unable to take over. It is called a second after open() began and at each change, on a
  /// thread of the adapter, and must not delete the database. A store without a `peer` never calls
  /// it.
  std::function<void(const leveldb::Status& replicas)> on_replicas{};
};

/// Like leveldb::DB::Open. The database owns a store with the options `node`, in which default
/// limits of values and batches are raised as far as they go. A store without a `peer` needs no
/// lock but that of its directory, and like LevelDB waits for the disk only with `sync`. If such a
/// directory is later opened with a `cluster`, this adds the other copies, which must be empty.
leveldb::Status open(const leveldb::Options& options, kv::Options node, Options adapter,
                     leveldb::DB** db);

/// Opens a database in the program's own store, which must outlive it. It always takes the lock.
leveldb::Status open(const leveldb::Options& options, kv::Store& store, Options adapter,
                     leveldb::DB** db);

/// Deletes the contents of a database that open() has returned, and then `db` itself. It replaces
/// leveldb::DestroyDB, which fails. If it is cut off, the next open() finishes it.
leveldb::Status destroy(leveldb::DB* db);

}  // namespace cairn::leveldb_adapter
