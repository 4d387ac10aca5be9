// LevelDB, RocksDB and Cairn's LevelDB adapter, whose calls have the same form. The first two have
// Snappy, 64 MiB of cache, a Bloom filter, and otherwise their defaults.
#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>
#include <leveldb/write_batch.h>
#ifdef CAIRN_WITH_ROCKSDB
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#endif

#include <stdexcept>
#include <type_traits>
#include <utility>

#include "benchmarks/embedded/contender.h"
#include "tools/examples/leveldb_adapter.h"

namespace cairn::embedded {
namespace {

template <class Status>
void require_ok(const Status& status) {
  if (!status.ok()) throw std::runtime_error(status.ToString());
}

template <class Db, class WriteOptions, class ReadOptions, class WriteBatch>
class LevelContender : public Contender {
 public:
  explicit LevelContender(Sync sync) { writing_.sync = sync != Sync::kLater; }

  void put(std::string_view key, std::string_view value) override {
    require_ok(db_->Put(writing_, {key.data(), key.size()}, {value.data(), value.size()}));
  }
  std::string get(std::string_view key) override {
    std::string value;
    require_ok(db_->Get(reading_, {key.data(), key.size()}, &value));
    return value;
  }
  void write_batch(std::span<const Record* const> records) override {
    WriteBatch batch;
    for (const Record* record : records) batch.Put(record->key, record->value);
    require_ok(db_->Write(writing_, &batch));
  }
  std::uint64_t scan() override { return scan_from({}, SIZE_MAX); }
  std::uint64_t scan_from(std::string_view from, std::size_t count) override {
    std::uint64_t sum = 0;
    using Iterator = std::remove_pointer_t<decltype(db_->NewIterator(reading_))>;
    const std::unique_ptr<Iterator> at(db_->NewIterator(reading_));
    from.empty() ? at->SeekToFirst() : at->Seek({from.data(), from.size()});
    for (; count > 0 && at->Valid(); --count, at->Next()) {
      const auto value = at->value();
      sum += checksum_of({value.data(), value.size()});
    }
    require_ok(at->status());
    return sum;
  }

 protected:
  std::shared_ptr<const void> cache_, filter_, cluster_;  // They must outlive the database.
  std::unique_ptr<Db> db_;

 private:
  WriteOptions writing_{};
  const ReadOptions reading_{};
};

using LevelDbCalls =
    LevelContender<leveldb::DB, leveldb::WriteOptions, leveldb::ReadOptions, leveldb::WriteBatch>;

class LevelDbContender final : public LevelDbCalls {
 public:
  LevelDbContender(const std::string& directory, Sync sync) : LevelContender(sync) {
    const std::shared_ptr<leveldb::Cache> cache(leveldb::NewLRUCache(kCacheBytes));
    const std::shared_ptr<const leveldb::FilterPolicy> filter(
        leveldb::NewBloomFilterPolicy(kFilterBitsPerKey));
    cache_ = cache;
    filter_ = filter;
    leveldb::Options options;
    options.create_if_missing = true;
    options.compression = leveldb::kSnappyCompression;
    options.block_cache = cache.get();
    options.filter_policy = filter.get();
    leveldb::DB* db = nullptr;
    require_ok(leveldb::DB::Open(options, directory, &db));
    db_.reset(db);
  }
  void compact() override { db_->CompactRange(nullptr, nullptr); }
};

class AdapterContender final : public LevelDbCalls {
 public:
  AdapterContender(const std::string& directory, Sync sync) : LevelContender(sync) {
    open(kv::Options{.data_dir = directory});
  }
  AdapterContender(const std::shared_ptr<kv::TestCluster>& cluster, Sync sync)
      : LevelContender(sync) {
    cluster_ = cluster;
    open(cluster->node(cluster->node(1).ring("{db}").leader % cluster->size() + 1));
  }
  void compact() override { db_->CompactRange(nullptr, nullptr); }

 private:
  /// A lost lock needs no handler here, since every later call fails.
  template <class Node>
  void open(Node&& node) {
    leveldb::Options options;
    options.create_if_missing = true;
    leveldb::DB* db = nullptr;
    require_ok(leveldb_adapter::open(options, std::forward<Node>(node),
                                     {.on_lost = [](const leveldb::Status&) {}}, &db));
    db_.reset(db);
  }
};

#ifdef CAIRN_WITH_ROCKSDB
class RocksDbContender final : public LevelContender<rocksdb::DB, rocksdb::WriteOptions,
                                                     rocksdb::ReadOptions, rocksdb::WriteBatch> {
 public:
  RocksDbContender(const std::string& directory, Sync sync) : LevelContender(sync) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = rocksdb::NewLRUCache(kCacheBytes);
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kFilterBitsPerKey));
    rocksdb::Options options;
    options.create_if_missing = true;
    options.compression = rocksdb::kSnappyCompression;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    rocksdb::DB* db = nullptr;
    require_ok(rocksdb::DB::Open(options, directory, &db));
    db_.reset(db);
  }
  void compact() override {
    require_ok(db_->CompactRange(rocksdb::CompactRangeOptions(), nullptr, nullptr));
  }
};
#endif

}  // namespace

ContenderPtr open_adapter(const std::string& directory, Sync sync) {
  return std::make_unique<AdapterContender>(directory, sync);
}

ContenderPtr open_adapter_at_follower(const std::string& /*directory*/, Sync sync) {
  return std::make_unique<AdapterContender>(
      std::make_shared<kv::TestCluster>(kv::TestCluster::start(3).value()), sync);
}

ContenderPtr open_leveldb(const std::string& directory, Sync sync) {
  return std::make_unique<LevelDbContender>(directory, sync);
}

#ifdef CAIRN_WITH_ROCKSDB
ContenderPtr open_rocksdb(const std::string& directory, Sync sync) {
  return std::make_unique<RocksDbContender>(directory, sync);
}
#endif

}  // namespace cairn::embedded
