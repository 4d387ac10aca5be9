// If your LevelDB is built without RTTI, as it is by default, compile this file with -fno-rtti.
#include "leveldb_adapter.h"

#include <leveldb/comparator.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>

namespace cairn::leveldb_adapter {
namespace {

using namespace std::chrono_literals;
using kv::Errc;
using leveldb::Slice;
using leveldb::Status;
using Clock = std::chrono::steady_clock;

std::string_view view(const Slice& bytes) {
  return {bytes.data(), bytes.size()};
}

bool is_too_large(const kv::Error& error) {
  return error == Errc::kTooLarge || error == Errc::kKeyTooLarge;
}

Status status_of(const kv::Error& error) {
  if (error == Errc::kCorrupt) return Status::Corruption(error.message());
  if (is_too_large(error) || error == Errc::kConfiguration || error == Errc::kBadRequest)
    return Status::InvalidArgument(error.message());
  return Status::IOError(error.message());
}

template <class T>
Status status_of(const kv::Result<T>& result) {
  return result ? Status::OK() : status_of(result.error());
}

/// Returns a thread that calls `look` once a second, and gives `tell` the first text and each
/// change.
std::jthread report_changes(std::function<std::string()> look,
                            std::function<void(const std::string&)> tell) {
  return std::jthread(
      [look = std::move(look), tell = std::move(tell)](const std::stop_token& stop) {
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any woken;
        std::optional<std::string> told;
        while (!woken.wait_for(lock, stop, 1s, [&] { return stop.stop_requested(); }))
          if (std::string text = look(); text != told && !stop.stop_requested())
            tell(told.emplace(text));
      });
}

std::string reason_to_wait(kv::Store& store, const std::string& name) {
  std::string reasons;
  for (const std::string& one : store.not_ready_reasons()) reasons += "; " + one;
  const auto lock = store.ask(kv::LockRequest{.name = name, .timeout = 1s});
  const std::string holder = lock && lock->held ? ", which " + lock->value + " holds" : "";
  return "the lock " + name + holder + reasons;
}

/// Returns what is missing, or nothing. A directory that was used alone is a cluster of one
/// whatever its list says, so the list counts too.
std::string missing_replicas(const kv::Store& store) {
  const kv::ClusterView cluster = store.cluster();
  const std::size_t nodes = std::max(store.options().cluster.size(), cluster.nodes.size());
  const auto wanted = static_cast<std::uint32_t>(std::min<std::size_t>(nodes, cluster.replicas));
  const auto enough = store.wait_for_replicas(wanted, 1ms);
  if (!enough) return enough.error().detail;
  std::string full;
  for (const kv::NodeView& node : cluster.nodes)
    if (node.refuses_writes)
      full += (full.empty() ? "the disk of node " : "; that of node ") + std::to_string(node.id) +
              " is full or has failed";
  return full;
}

/// Makes this program the only writer, and repeats its calls for as long as it is.
class Writer {
 public:
  Writer(kv::Store& store, Options options) : store_(store), options_(std::move(options)) {}

  /// The tag puts the lock and all keys into one partition. So that partition refuses the former
  /// holder's writes from the grant on, and the token is a revision after all that it has accepted.
  [[nodiscard]] std::string tag() const { return '{' + options_.name + '}'; }
  [[nodiscard]] const Options& options() const { return options_; }

  Status lock() {
    auto lock = store_.lock(tag(), {.ttl = options_.lock_ttl,
                                    .wait = options_.wait,
                                    .value = "node " + std::to_string(store_.node_id()),
                                    .on_lost =
                                        [this](const kv::Error& why) {
                                          if (!is_lost_) tell_of_loss(why);
                                        },
                                    .stop = options_.stop});
    if (lock) newest_ = lock_.emplace(std::move(*lock)).token();
    return status_of(lock);
  }

  /// Until this is called, the program learns of a loss only from the result of open().
  Status finish_opening() {
    const std::lock_guard guard(loss_mutex_);
    is_open_ = true;
    return is_lost_ ? status_of(loss_) : Status::OK();
  }

  /// The only writer may read its own replica, once that has the last write.
  template <class Call>
  auto read(const Call& call) {
    return repeat(false, [&](kv::Timeout timeout) {
      const auto level = lock_ ? kv::Consistency::kCausal : kv::Consistency::kLinearizable;
      return call(
          kv::ReadOptions{.consistency = level, .min_revision = newest_, .timeout = timeout});
    });
  }

  template <class Call>
  auto write(const Call& call) {
    kv::WriteOptions options;
    if (lock_) {
      options.fence = lock_->fence();
      options.idempotency_key =
          tag() + std::to_string(lock_->token()) + '.' + std::to_string(++writes_);
    }
    auto result = repeat(true, [&](kv::Timeout timeout) {
      options.timeout = timeout;
      return call(options);
    });
    const kv::Revision revision = result && lock_ ? result->revision : 0;
    for (kv::Revision known = newest_; known < revision;)
      newest_.compare_exchange_weak(known, revision);
    return result;
  }

  /// Fails once the lock is lost, and only after the program has been told.
  kv::Result<void> check() {
    if (!is_lost_ && (!lock_ || lock_->held())) return {};
    return give_up({Errc::kLockLost, "it was not renewed in time"});
  }

  /// Tells the program, and lets a standby take over.
  kv::Error give_up(const kv::Error& why) {
    if (tell_of_loss(why) && lock_) lock_->async_release([](const kv::Result<void>&) {});
    return loss_;
  }

 private:
  /// Other threads wait here until the callback has returned. Returns false if it was called
  /// before.
  bool tell_of_loss(const kv::Error& why) {
    const std::lock_guard guard(loss_mutex_);
    if (is_lost_.exchange(true)) return false;
    loss_ = {Errc::kLockLost, "restart the program: " + why.message()};
    if (is_open_) options_.on_lost(status_of(loss_));
    return true;
  }

  /// Without a lock there is no other node to ask, and a write has no idempotency key.
  [[nodiscard]] bool may_repeat(const kv::Error& error) const {
    if (lock_) return error.retryable() || error == Errc::kOutcomeUnknown;
    return error.retryable() && error != Errc::kFenced && error.committed == kv::Committed::kNo;
  }

  /// Says whether a standby could do what this node has failed at, as when only its disk is full.
  /// takes_requests() stays true when all disks are full, so that no copy gives up then.
  [[nodiscard]] bool is_fault_of_this_node(const kv::Error& error) const {
    return lock_ && error != Errc::kQuotaExceeded && !is_too_large(error) &&
           !store_.takes_requests();
  }

  /// LevelDB has no timeouts. But a write must not be repeated once the store may have forgotten
  /// it.
  template <class Call>
  auto repeat(bool writes, const Call& call) -> decltype(call({})) {
    const Clock::duration allowed = store_.options().idempotency_window / 2;
    const auto deadline = Clock::now() + allowed;
    Clock::duration timeout = lock_ ? store_.options().timeout : allowed;
    bool may_be_applied = false;
    auto hand_over_at =
        Clock::time_point::max();  // set while this node keeps the call from working
    for (Clock::duration left = allowed;;) {
      if (auto held = check(); !held) return held.error();
      auto result = call(std::min(timeout, left));
      if (result) return result;
      const kv::Error& error = result.error();
      may_be_applied = may_be_applied || error.committed != kv::Committed::kNo;
      const bool lacks_room = writes && (error == Errc::kDiskFull || error == Errc::kQuotaExceeded);
      if (is_fault_of_this_node(error)) {
        hand_over_at = std::min(hand_over_at, Clock::now() + options_.lock_ttl);
      } else {
        hand_over_at = Clock::time_point::max();
        if (!may_be_applied && (is_too_large(error) || lacks_room)) return result;
      }
      if (!may_repeat(error)) return give_up(error);
      if (error == Errc::kOutcomeUnknown)
        timeout = std::min(2 * timeout, allowed);  // A disk may be slow.
      std::this_thread::sleep_for(std::clamp(error.retry_after_ms * 1ms, 20ms, 1000ms));
      left = std::min(deadline, hand_over_at) - Clock::now();
      if (left <= 0s) return give_up(error);
    }
  }

  kv::Store& store_;
  const Options options_;
  std::atomic<kv::Revision> newest_{0};
  std::atomic<std::uint64_t> writes_{0};
  std::recursive_mutex loss_mutex_;  // The callback may call the database.
  std::atomic<bool> is_lost_{false};
  bool is_open_ = false;
  kv::Error loss_;
  std::optional<kv::Lock> lock_;  // It is released first, because its callback uses the rest.
};

/// GetSnapshot() cannot fail. This holds an error only after the lock is lost.
struct Snapshot final : leveldb::Snapshot {
  explicit Snapshot(kv::Result<kv::Snapshot> taken) : frozen(std::move(taken)) {}
  ~Snapshot() override = default;
  kv::Result<kv::Snapshot> frozen;
};

class Iterator final : public leveldb::Iterator {
 public:
  Iterator(Writer& writer, const kv::Snapshot& snapshot, const std::string& prefix)
      : writer_(writer), prefix_(prefix), at_(snapshot.iterator({.prefix = prefix})) {}

  [[nodiscard]] bool Valid() const override { return is_valid_; }
  void SeekToFirst() override {
    move([this] { at_.seek_first(); });
  }
  void SeekToLast() override {
    move([this] { at_.seek_last(); });
  }
  void Seek(const Slice& key) override {
    move([&] { at_.seek(prefix_ + key.ToString()); });
  }
  void Next() override {
    move([this] { at_.next(); });
  }
  void Prev() override {
    move([this] { at_.prev(); });
  }
  [[nodiscard]] Slice key() const override {
    return {at_.key().data() + prefix_.size(), at_.key().size() - prefix_.size()};
  }
  [[nodiscard]] Slice value() const override { return {at_.value().data(), at_.value().size()}; }
  [[nodiscard]] Status status() const override { return status_of(writer_.check()); }

 private:
  /// A program that does not look at status() would take an error for the end of the keys.
  template <class Step>
  void move(const Step& step) {
    step();
    if (!at_.valid() && !at_.status()) writer_.give_up(at_.status().error());
    is_valid_ = writer_.check() && at_.valid();
  }

  Writer& writer_;
  const std::string& prefix_;
  kv::Iterator at_;
  bool is_valid_ = false;
};

struct BatchCopy final : leveldb::WriteBatch::Handler {
  explicit BatchCopy(const std::string& key_prefix) : prefix(key_prefix) {}
  void Put(const Slice& key, const Slice& value) override {
    batch.put(prefix + key.ToString(), view(value));
  }
  void Delete(const Slice& key) override { batch.remove(prefix + key.ToString()); }

  const std::string& prefix;
  kv::WriteBatch batch;
};

class Database final : public leveldb::DB {
 public:
  Database(kv::Store& store, Options options)
      : store_(store), writer_(store_, std::move(options)) {}
  Database(kv::Store&& store, Options options)
      : owned_(std::move(store)), store_(*owned_), writer_(store_, std::move(options)) {}

  Status start(const leveldb::Options& options) {
    // leveldb::DestroyDB would leave the keys and succeed. It fails at a folder of this name.
    if (store_.options().storage != kv::Storage::kMemory)
      (void)leveldb::Env::Default()->CreateDir(store_.options().data_dir + "/LOG.old");
    // A node that lacks a partition has no snapshots, which a standby should learn before it waits.
    if (const auto tried = store_.snapshot({.consistency = kv::Consistency::kEventual});
        !tried && tried.error() == Errc::kBadRequest)
      return status_of(tried);
    if (!owned_ || !store_.options().peer.empty())
      if (Status first = become_only_writer(); !first.ok()) return first;
    const std::string tag = writer_.tag();
    const auto snapshot = freeze();
    const auto marker = snapshot ? snapshot->get(tag) : snapshot.error();
    if (!marker) return status_of(marker);
    if (*marker && (*marker)->value != kDestroyed)
      return options.error_if_exists ? Status::InvalidArgument(tag, "exists already")
                                     : writer_.finish_opening();
    if (Status finished = *marker ? remove_keys() : Status::OK(); !finished.ok()) return finished;
    if (!options.create_if_missing)
      return Status::InvalidArgument(tag, "is missing: set create_if_missing");
    const Status created = mark(kExists);
    return created.ok() ? writer_.finish_opening() : created;
  }

  Status destroy() {
    if (Status marked = mark(kDestroyed); !marked.ok()) return marked;
    return remove_keys();
  }

  /// It only deletes, so it works on a full disk too.
  Status remove_keys() {
    for (std::optional<std::string> cursor = ""; cursor;) {
      const auto step = writer_.write([&](const kv::WriteOptions& with) {
        return store_.remove_prefix(prefix_, {.cursor = *cursor,
                                              .timeout = with.timeout,
                                              .idempotency_key = with.idempotency_key,
                                              .fence = with.fence});
      });
      if (!step) return status_of(step);
      cursor = step->next;
    }
    return synced(
        true, writer_.write([&](const auto& with) { return store_.remove(writer_.tag(), with); }));
  }

  Status Put(const leveldb::WriteOptions& options, const Slice& key, const Slice& value) override {
    const auto put = [&](const auto& with) { return store_.put(stored(key), view(value), with); };
    return synced(options.sync, writer_.write(put));
  }
  Status Delete(const leveldb::WriteOptions& options, const Slice& key) override {
    const auto remove = [&](const auto& with) { return store_.remove(stored(key), with); };
    return synced(options.sync, writer_.write(remove));
  }
  Status Write(const leveldb::WriteOptions& options, leveldb::WriteBatch* updates) override {
    BatchCopy copy(prefix_);
    if (Status read = updates != nullptr ? updates->Iterate(&copy) : Status::OK(); !read.ok())
      return read;
    if (copy.batch.operations().empty()) return synced(options.sync, writer_.check());
    const auto write = [&](const auto& with) { return store_.write(copy.batch, with); };
    return synced(options.sync, writer_.write(write));
  }

  Status Get(const leveldb::ReadOptions& options, const Slice& key, std::string* value) override {
    const auto* const old = static_cast<const Snapshot*>(options.snapshot);
    auto item = writer_.read([&](const kv::ReadOptions& with) {
      return old != nullptr ? old->frozen->get(stored(key)) : store_.get(stored(key), with);
    });
    // After a pause, the answer may be what the next holder has written.
    if (const auto held = writer_.check(); !held) return status_of(held);
    // The only other error is that of a key which is too long to be stored.
    if (!item || !*item) return Status::NotFound(Slice());
    *value = std::move((*item)->value);
    return Status::OK();
  }
  leveldb::Iterator* NewIterator(const leveldb::ReadOptions& options) override {
    const auto over = [this](const kv::Result<kv::Snapshot>& frozen) {
      return frozen ? new Iterator(writer_, *frozen, prefix_)
                    : leveldb::NewErrorIterator(status_of(frozen));
    };
    const auto* const old = static_cast<const Snapshot*>(options.snapshot);
    return old != nullptr ? over(old->frozen) : over(freeze());
  }
  const leveldb::Snapshot* GetSnapshot() override { return new Snapshot(freeze()); }
  void ReleaseSnapshot(const leveldb::Snapshot* snapshot) override {
    delete static_cast<const Snapshot*>(snapshot);
  }

  bool GetProperty(const Slice& /*name*/, std::string* /*value*/) override { return false; }
  /// Cairn has no estimate for a range, so this reads it.
  void GetApproximateSizes(const leveldb::Range* ranges, int count, std::uint64_t* sizes) override {
    const std::unique_ptr<leveldb::Iterator> at(NewIterator({}));
    for (int i = 0; i < count; ++i) {
      sizes[i] = 0;
      for (at->Seek(ranges[i].start); at->Valid() && at->key().compare(ranges[i].limit) < 0;
           at->Next())
        sizes[i] += at->key().size() + at->value().size();
    }
  }
  /// Cairn compacts only the whole store on request.
  void CompactRange(const Slice* begin, const Slice* end) override {
    if (begin == nullptr && end == nullptr) (void)store_.compact();
  }
  /// Only Fedora's LevelDB has these two, so they lack `override`. They have no effect.
  void SuspendCompactions() {}  // NOLINT(readability-identifier-naming)
  void ResumeCompactions() {}   // NOLINT(readability-identifier-naming)

 private:
  Status become_only_writer() {
    std::jthread reports_wait;
    if (const auto& tell = writer_.options().on_waiting)
      reports_wait = report_changes([this] { return reason_to_wait(store_, writer_.tag()); }, tell);
    if (const auto& tell = writer_.options().on_replicas) {
      const auto tell_status = [&tell](const std::string& missing) {
        tell(missing.empty() ? Status::OK() : Status::IOError("replicas are missing", missing));
      };
      reports_replicas_ = report_changes([this] { return missing_replicas(store_); }, tell_status);
    }
    const Status locked = writer_.lock();
    reports_wait = {};
    return locked.ok() && owned_ ? status_of(store_.add_listed_members()) : locked;
  }

  [[nodiscard]] std::string stored(const Slice& key) const { return prefix_ + key.ToString(); }

  /// The key that is only the tag holds one of these.
  static constexpr std::string_view kExists = "exists", kDestroyed = "destroyed";
  Status mark(std::string_view state) {
    return synced(true, writer_.write([&](const auto& with) {
      return store_.put(writer_.tag(), state, with);
    }));
  }

  kv::Result<kv::Snapshot> freeze() {
    return writer_.read([this](const kv::ReadOptions& with) { return store_.snapshot(with); });
  }

  template <class T>
  Status synced(bool sync, const kv::Result<T>& written) {
    if (!written || !sync) return status_of(written);
    const auto flushed = store_.flush();
    return flushed ? Status::OK() : status_of(writer_.give_up(flushed.error()));
  }

  std::optional<kv::Store> owned_;
  kv::Store& store_;
  Writer writer_;
  const std::string prefix_ = writer_.tag() + '/';  // It also admits the empty key.
  std::jthread reports_replicas_;                   // It uses the other members, so it ends first.
};

Status check_options(const leveldb::Options& options, const Options& adapter) {
  constexpr std::size_t kNameBytesMax = 200;  // It is a part of each idempotency key.
  if (std::string_view(options.comparator->Name()) != leveldb::BytewiseComparator()->Name())
    return Status::NotSupported("Cairn orders keys by their bytes, and takes no comparator");
  if (options.env != leveldb::Env::Default())
    return Status::NotSupported("Cairn takes no Env; Storage::kMemory keeps a store in memory");
  if (!adapter.on_lost)
    return Status::InvalidArgument("on_lost is missing; it should end the program");
  if (adapter.name.empty() || adapter.name.size() > kNameBytesMax ||
      adapter.name.find_first_of("{}") != std::string::npos)
    return Status::InvalidArgument("the name must have 1 to 200 bytes, and no braces");
  return Status::OK();
}

Status start(std::unique_ptr<Database> database, const leveldb::Options& options,
             leveldb::DB** db) {
  Status started = database->start(options);
  if (started.ok()) *db = database.release();
  return started;
}

}  // namespace

Status open(const leveldb::Options& options, kv::Options node, Options adapter, leveldb::DB** db) {
  *db = nullptr;
  if (Status checked = check_options(options, adapter); !checked.ok()) return checked;
  const kv::Options usual;
  if (node.value_bytes_max == usual.value_bytes_max) node.value_bytes_max = node.batch_bytes_max;
  if (options.compression == leveldb::kNoCompression) node.compress = false;
  if (node.peer.empty()) {
    node.create_if_missing = node.create_if_missing && options.create_if_missing;
    if (node.storage == usual.storage) node.storage = kv::Storage::kBackgroundSync;
  }
  auto store = kv::Store::open(std::move(node));
  if (!store) return status_of(store);
  return start(std::make_unique<Database>(std::move(*store), std::move(adapter)), options, db);
}

Status open(const leveldb::Options& options, kv::Store& store, Options adapter, leveldb::DB** db) {
  *db = nullptr;
  if (Status checked = check_options(options, adapter); !checked.ok()) return checked;
  return start(std::make_unique<Database>(store, std::move(adapter)), options, db);
}

Status destroy(leveldb::DB* db) {
  return std::unique_ptr<Database>(static_cast<Database*>(db))->destroy();
}

}  // namespace cairn::leveldb_adapter
