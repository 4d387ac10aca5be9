// Cairn as a library: a durable key-value store of one node, or a member of a replicated cluster.
//
//   auto store = cairn::kv::Store::open({.data_dir = "demo"}).value();
//   store.put("greeting", "hello").value();
//   if (auto item = store.get("greeting").value()) std::cout << item->value;   // none: no such key
//
// value() throws cairn::kv::Exception where there is an error; has_error() and error() tell it as a
// value.
//
// Threads: every function may be called from any thread, several at once, but for moving and
// destruction, which need the object to oneself. Plain calls wait for their answer; the async_
// forms return at once and run their callback on the store's loop thread (inside the call only if
// that is made there, or after stop()): it must not block, and a plain call made there fails with
// kBadRequest. With Options::callback_executor they run there instead, and may do both.
// <cairn/kv/async.h> has them with Asio completion tokens. A plain read that needs no peer runs on
// the caller's thread, and so may a plain write to a store without peers. 64 KiB of stack suffice.
//
// Signals: the store's threads block them, so they reach the program's own threads, by handler,
// sigwait() or signalfd().
//
// Processes: a store belongs to the process that opened it. After fork() or daemon() every call in
// the child fails at once with kBadRequest, and destroying the store there does nothing: open it
// after the fork. A program that is started by exec inherits none of its files and sockets.
//
// Guarantees: by default writes are durable on a quorum before they are answered; reads are
// linearizable unless asked otherwise; an error says whether the write took effect
// (Error::committed).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/asio_checks.h"
#include "cairn/kv/auth.h"
#include "cairn/kv/backup_stream.h"
#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/iterator.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "cairn/kv/request.h"
#include "cairn/kv/status.h"
#include "cairn/kv/testing/cluster.h"  // Programs may use TestCluster with this header alone.

namespace cairn::kv {

/// A frozen view of all keys. The node must hold a replica of every partition. A view keeps what
/// is overwritten meanwhile on disk, but no write buffer. Release it before the store's stop().
class Snapshot {
 public:
  [[nodiscard]] StrictResult<std::optional<Item>> get(StringViewArg key) const;
  /// It is as fresh as snapshot() was asked for, whatever `consistency` and `max_age` say here.
  [[nodiscard]] Result<ScanResult> scan(const ScanOptions& options) const;
  /// Returns an iterator (<cairn/kv/iterator.h>) that stands at the first item of the range.
  [[nodiscard]] Iterator iterator(IteratorOptions options = {}) const;
  ~Snapshot();
  Snapshot(Snapshot&&) noexcept;
  Snapshot& operator=(Snapshot&&) noexcept;

 private:
  friend class Store;
  struct Impl;
  explicit Snapshot(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// Its reads, writes, transactions, watches, leases, locks and admin calls are those of KeyValue
/// (<cairn/kv/key_value.h>).
class Store : public KeyValue {
 public:
  /// Opens or makes the store. Alone: returns when it serves. With `peer`: returns once it listens,
  /// before there is a leader; see wait_ready(). Errors: kConfiguration, kLocked,
  /// kAddressInUse, kCorrupt, kNewerFormat, kForeign, kDiskFull, and kIo, also for want of threads
  /// or file descriptors. If this process is still closing the directory, it waits up to a minute.
  [[nodiscard]] static Result<Store> open(Options options);
  ~Store() override;  // stop()
  /// The store that is moved from becomes a handle of the same store: all its calls go on working,
  /// but its stop() and its destructor do nothing.
  Store(Store&&) noexcept;
  /// Stops this store first, unless the other is a handle of it, as in `s = s.traced(parent)`.
  Store& operator=(Store&&) noexcept;

  /// Returns a handle whose calls have the rights and limits of whoever `credentials` name, where
  /// the store's own calls may do everything. Keep it for as long as the credentials are the same.
  /// It neither keeps the store open nor stops it: its stop() and its destructor do nothing.
  [[nodiscard]] Store as(Credentials credentials) const;
  /// Like KeyValue::traced(), as a handle with the rights of this one and all calls of a Store.
  [[nodiscard]] Store traced(const TraceParent& parent) const;
  /// Returns kUnauthenticated or kForbidden if the caller lacks the permission. A call that cannot
  /// return an error then shows nothing and does nothing. Callbacks may call this.
  [[nodiscard]] Result<void> permits(Permission permission) const;

  /// A view that is linearizable when taken. kBadRequest if a partition has no replica here.
  [[nodiscard]] Result<Snapshot> snapshot(ReadOptions options = {}) const;

  /// Returns when every write that was answered is durable. Only with Storage::kBackgroundSync is
  /// there anything to wait for, and with kMemory nothing ever becomes durable. After kIo the last
  /// writes may be lost. It waits for the disk on this thread.
  [[nodiscard]] Result<void> flush();

  using KeyValue::backup;
  /// Like KeyValue::backup(), and can compress.
  [[nodiscard]] Result<void> backup(const std::function<bool(std::string_view)>& take,
                                    const BackupOptions& options);
  /// Writes a backup to a file, which it replaces only once the new backup is whole and synced.
  /// Until then the bytes are in `file` + ".partial". It also fails with kDiskFull and kIo, and
  /// with kLocked while another call writes that file. It follows a link, and streams into a pipe
  /// or a device, for whose reader it waits.
  [[nodiscard]] Result<void> backup_to_file(const StringArg& file,
                                            const BackupOptions& options = {});

  /// Waits until every partition with a replica here has a leader and this node has caught up with
  /// what was committed when it asked. kTimeout says in its detail what is missing.
  ///
  /// A ready store may have a single copy of its data. A directory that was used alone adds the
  /// other nodes of Options::cluster in the background, once they answer with empty directories.
  /// Use wait_for_replicas() to be sure that the data are replicated.
  [[nodiscard]] Result<void> wait_ready(std::chrono::milliseconds timeout);
  /// Like wait_ready(), with the result given to `done`.
  void async_wait_ready(std::chrono::milliseconds timeout, Callback<void> done);
  /// Empty: ready. Otherwise why not, a short line each.
  [[nodiscard]] std::vector<std::string> not_ready_reasons() const;
  /// Says whether work should be sent to this node, as the route /readyz does. That is so if it is
  /// ready, or if it lacks only disk space and no other member has more; it then still serves reads
  /// and deletes. It asks no peer.
  [[nodiscard]] bool takes_requests() const;

  /// If this store is a cluster of one, adds the other members that Options::cluster lists at once.
  /// They need empty directories, may start later, and copy the data in the background. Call it at
  /// every start: it does nothing once another member votes. A cluster that was shrunk to one node
  /// grows again, unless the removed nodes are also taken off the list. It waits up to three
  /// seconds for the listed nodes to answer, and fails with kForeign if one belongs to another
  /// cluster, whose directory it leaves alone. The other errors are those of change_members().
  [[nodiscard]] Result<void> add_listed_members();

  /// As this node knows it: of a partition without a replica here, who leads it and little more.
  [[nodiscard]] ClusterView cluster() const;
  /// The same with what the partitions' leaders say of them. If a leader does not answer in time
  /// (by default one second), this node's own view of its partition is used.
  void async_cluster(Timeout timeout, Callback<ClusterView> done) const;
  [[nodiscard]] RingView ring(StringViewArg key) const;
  [[nodiscard]] std::vector<Sample> metrics() const;
  /// This node's health, disk, clock and work under way. `kvctl status` shows all nodes'.
  [[nodiscard]] NodeStatus status() const;
  /// Returns the latest requests that took longer than Options::slow_request, oldest first.
  [[nodiscard]] std::vector<SlowRequest> slow_requests() const;
  [[nodiscard]] const Options& options() const;
  [[nodiscard]] std::uint64_t node_id() const;

  /// Drains the node, or ends that: it hands its partitions to others, is not ready meanwhile, and
  /// serves on. status().leads is empty once others lead. A restart ends it too.
  void drain(bool on);
  /// Reads the TLS files again and reopens the audit log, as kvd does on SIGHUP. It returns at
  /// once, and the log tells the outcome.
  void reload_files();
  /// Takes over those fields of `wanted` that can change while a node runs, which docs/settings.md
  /// lists. It reads no other field, and options() stays as it was at open(). It does not wait, so
  /// callbacks may call it. After kConfiguration nothing has changed.
  [[nodiscard]] Result<void> reconfigure(const Options& wanted);
  /// From which level on Options::log gets lines. At first kInfo. Any thread.
  void set_log_level(LogLine::Level least);
  [[nodiscard]] LogLine::Level log_level() const;

  /// Stops: gives its locks back, hands leadership over, flushes, joins every thread. Whatever
  /// happens it takes half a second for the locks and about three seconds for the rest at most;
  /// again is a no-op. Any thread may call it while others wait in calls, as a program does on
  /// Ctrl-C: theirs end at once, with kShuttingDown, with kNoLeader if they were waiting for one,
  /// or with kOutcomeUnknown for a write that may have taken effect; later calls with
  /// kShuttingDown. Destroy the store when they have returned. Options::stop_flush_wait raises the
  /// three seconds to a second more than its value. The rescue of a lost log file may take 30 s.
  void stop();

  struct Impl;

 private:
  explicit Store(std::shared_ptr<Impl> impl);
  friend struct StoreAccess;
  std::shared_ptr<Impl> impl_;   // never null
  std::shared_ptr<Impl> owned_;  // what stop() and the destructor stop; null in a handle
};

}  // namespace cairn::kv
