// LMDB with its defaults, by which each commit is synced. It has no cache and no compression.
#include <lmdb.h>

#include <filesystem>
#include <stdexcept>

#include "benchmarks/embedded/contender.h"

namespace cairn::embedded {
namespace {

void require_success(int code) {
  if (code != MDB_SUCCESS) throw std::runtime_error(std::string("LMDB: ") + ::mdb_strerror(code));
}

MDB_val lmdb_bytes(std::string_view bytes) {
  return {bytes.size(), const_cast<char*>(bytes.data())};
}

std::string_view view_of(const MDB_val& bytes) {
  return {static_cast<const char*>(bytes.mv_data), bytes.mv_size};
}

class LmdbContender final : public Contender {
 public:
  LmdbContender(const std::string& directory, Sync sync) {
    constexpr std::size_t kMapBytes = std::size_t{16} << 30;
    std::filesystem::create_directories(directory);
    MDB_env* env = nullptr;
    require_success(::mdb_env_create(&env));
    env_.reset(env);
    require_success(::mdb_env_set_mapsize(env, kMapBytes));
    require_success(
        ::mdb_env_open(env, directory.c_str(), sync == Sync::kLater ? MDB_NOSYNC : 0, 0600));
    Transaction transaction = begin(0);
    require_success(::mdb_dbi_open(transaction.get(), nullptr, 0, &table_));
    require_success(::mdb_txn_commit(transaction.release()));
  }

  void put(std::string_view key, std::string_view value) override {
    Transaction transaction = begin(0);
    add(transaction, key, value);
    require_success(::mdb_txn_commit(transaction.release()));
  }
  std::string get(std::string_view key) override {
    const Transaction transaction = begin(MDB_RDONLY);
    MDB_val name = lmdb_bytes(key), value{};
    require_success(::mdb_get(transaction.get(), table_, &name, &value));
    return std::string(view_of(value));
  }
  void write_batch(std::span<const Record* const> records) override {
    Transaction transaction = begin(0);
    for (const Record* record : records) add(transaction, record->key, record->value);
    require_success(::mdb_txn_commit(transaction.release()));
  }
  std::uint64_t scan() override { return scan_from({}, SIZE_MAX); }
  std::uint64_t scan_from(std::string_view from, std::size_t count) override {
    const Transaction transaction = begin(MDB_RDONLY);
    MDB_cursor* cursor = nullptr;
    require_success(::mdb_cursor_open(transaction.get(), table_, &cursor));
    std::uint64_t sum = 0;
    MDB_val key = lmdb_bytes(from), value{};
    for (MDB_cursor_op move = from.empty() ? MDB_FIRST : MDB_SET_RANGE;
         count > 0 && ::mdb_cursor_get(cursor, &key, &value, move) == MDB_SUCCESS;
         --count, move = MDB_NEXT)
      sum += checksum_of(view_of(value));
    ::mdb_cursor_close(cursor);
    return sum;
  }
  void compact() override {}  // It can only compact into a copy.

 private:
  using Transaction = std::unique_ptr<MDB_txn, void (*)(MDB_txn*)>;

  Transaction begin(unsigned flags) {
    MDB_txn* transaction = nullptr;
    require_success(::mdb_txn_begin(env_.get(), nullptr, flags, &transaction));
    return {transaction, ::mdb_txn_abort};
  }
  void add(const Transaction& transaction, std::string_view key, std::string_view value) const {
    MDB_val name = lmdb_bytes(key), bytes = lmdb_bytes(value);
    require_success(::mdb_put(transaction.get(), table_, &name, &bytes, 0));
  }

  std::unique_ptr<MDB_env, void (*)(MDB_env*)> env_{nullptr, ::mdb_env_close};
  MDB_dbi table_ = 0;
};

}  // namespace

ContenderPtr open_lmdb(const std::string& directory, Sync sync) {
  return std::make_unique<LmdbContender>(directory, sync);
}

}  // namespace cairn::embedded
