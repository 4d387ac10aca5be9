// RocksDB's optimistic transactions, with the settings of level_contenders.cc.
#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/optimistic_transaction_db.h>
#include <rocksdb/utilities/transaction.h>

#include <stdexcept>

#include "benchmarks/embedded/session.h"

namespace cairn::embedded {
namespace {

void require_rocksdb(const rocksdb::Status& status) {
  if (!status.ok()) throw std::runtime_error("RocksDB: " + status.ToString());
}

class RocksDbSession final : public Session {
 public:
  RocksDbSession(rocksdb::OptimisticTransactionDB& db, Sync sync) : db_(db) {
    writing_.sync = sync != Sync::kLater;
  }

  void load(std::span<const Record> records) override {
    rocksdb::WriteBatch batch;
    for (const Record& record : records) require_rocksdb(batch.Put(record.key, record.value));
    require_rocksdb(db_.Write(writing_, &batch));
  }
  void compact() override {
    require_rocksdb(db_.CompactRange(rocksdb::CompactRangeOptions(), nullptr, nullptr));
  }
  /// A snapshot makes these reads serializable, so they need no commit.
  std::vector<std::string> read(std::span<const std::string> keys) override {
    begin();
    std::vector<std::string> values;
    for (const std::string& key : keys)
      require_rocksdb(transaction_->Get(reading_, key, &values.emplace_back()));
    return values;
  }
  void transfer(const std::string& from, const std::string& to) override {
    do {
      begin();
      for (const auto& [key, by] : {std::pair(&from, -1), std::pair(&to, 1)}) {
        std::string balance;
        require_rocksdb(transaction_->GetForUpdate(reading_, *key, &balance));
        require_rocksdb(transaction_->Put(*key, std::to_string(std::stoll(balance) + by)));
      }
    } while (!commit());
  }
  std::optional<std::string> claim() override {
    const rocksdb::Slice end(kQueueEnd);
    for (;;) {
      begin();
      rocksdb::ReadOptions bounded = reading_;
      bounded.iterate_upper_bound = &end;
      std::unique_ptr<rocksdb::Iterator> head(transaction_->GetIterator(bounded));
      head->Seek(kQueue);
      require_rocksdb(head->status());
      if (!head->Valid()) return std::nullopt;
      const std::string key = head->key().ToString();
      std::string job = head->value().ToString();
      head.reset();
      require_rocksdb(transaction_->Delete(key));
      if (commit()) return job;
    }
  }

 private:
  void begin() {
    rocksdb::OptimisticTransactionOptions options;
    options.set_snapshot = true;
    transaction_.reset(db_.BeginTransaction(writing_, options, transaction_.release()));
    reading_.snapshot = transaction_->GetSnapshot();
  }
  /// Returns false after a conflict.
  bool commit() {
    const rocksdb::Status status = transaction_->Commit();
    if (status.IsBusy() || status.IsTryAgain()) return false;
    require_rocksdb(status);
    return true;
  }

  rocksdb::OptimisticTransactionDB& db_;
  rocksdb::WriteOptions writing_;
  rocksdb::ReadOptions reading_;
  std::unique_ptr<rocksdb::Transaction> transaction_;  // is reused
};

}  // namespace

Connect connect_rocksdb(const std::string& directory, Sync sync) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(kCacheBytes);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kFilterBitsPerKey));
  rocksdb::Options options;
  options.create_if_missing = true;
  options.compression = rocksdb::kSnappyCompression;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::OptimisticTransactionDB* opened = nullptr;
  require_rocksdb(rocksdb::OptimisticTransactionDB::Open(options, directory, &opened));
  const std::shared_ptr<rocksdb::OptimisticTransactionDB> db(opened);
  return [db, sync] { return std::make_unique<RocksDbSession>(*db, sync); };
}

}  // namespace cairn::embedded
