// SQLite in WAL mode, with prepared statements and one connection for each thread. With
// synchronous=FULL it syncs each commit, and with NORMAL only at checkpoints.
#include <sqlite3.h>

#include <filesystem>
#include <initializer_list>
#include <stdexcept>

#include "benchmarks/embedded/session.h"

namespace cairn::embedded {
namespace {

class SqliteSession final : public Session {
 public:
  SqliteSession(const std::string& file, Sync sync) {
    constexpr int kBusyTimeoutMs = 60'000;
    sqlite3* db = nullptr;
    const int opened = ::sqlite3_open_v2(
        file.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
        nullptr);
    db_.reset(db);
    require(opened);
    require(::sqlite3_busy_timeout(db, kBusyTimeoutMs));
    execute("PRAGMA journal_mode=WAL");
    execute(sync == Sync::kLater ? "PRAGMA synchronous=NORMAL" : "PRAGMA synchronous=FULL");
    execute("PRAGMA cache_size=-" + std::to_string(kCacheBytes / 1024));
    execute("CREATE TABLE IF NOT EXISTS kv(k BLOB PRIMARY KEY, v BLOB) WITHOUT ROWID");
    begin_ = prepare("BEGIN");
    begin_writing_ = prepare("BEGIN IMMEDIATE");
    commit_ = prepare("COMMIT");
    get_ = prepare("SELECT v FROM kv WHERE k = ?");
    put_ = prepare("INSERT INTO kv VALUES(?, ?) ON CONFLICT DO UPDATE SET v = excluded.v");
    head_ = prepare("SELECT k, v FROM kv WHERE k >= ? AND k < ? ORDER BY k LIMIT 1");
    remove_ = prepare("DELETE FROM kv WHERE k = ?");
  }

  void load(std::span<const Record> records) override {
    run(begin_writing_);
    for (const Record& record : records) run(put_, {record.key, record.value});
    run(commit_);
  }
  void compact() override { execute("PRAGMA wal_checkpoint(TRUNCATE)"); }
  std::vector<std::string> read(std::span<const std::string> keys) override {
    std::vector<std::string> values;
    run(begin_);
    for (const std::string& key : keys) values.push_back(std::move(run(get_, {key}).at(0)));
    run(commit_);
    return values;
  }
  void transfer(const std::string& from, const std::string& to) override {
    run(begin_writing_);
    run(put_, {from, std::to_string(std::stoll(run(get_, {from}).at(0)) - 1)});
    run(put_, {to, std::to_string(std::stoll(run(get_, {to}).at(0)) + 1)});
    run(commit_);
  }
  std::optional<std::string> claim() override {
    run(begin_writing_);
    const std::vector<std::string> head = run(head_, {kQueue, kQueueEnd});
    if (!head.empty()) run(remove_, {head.front()});
    run(commit_);
    return head.empty() ? std::nullopt : std::optional(head.back());
  }

 private:
  struct Close {
    void operator()(sqlite3* db) const { ::sqlite3_close(db); }
    void operator()(sqlite3_stmt* statement) const { ::sqlite3_finalize(statement); }
  };
  using Statement = std::unique_ptr<sqlite3_stmt, Close>;

  void require(int code) const {
    if (code != SQLITE_OK && code != SQLITE_ROW && code != SQLITE_DONE)
      throw std::runtime_error(std::string("SQLite: ") + ::sqlite3_errmsg(db_.get()));
  }
  void execute(const std::string& sql) const {
    require(::sqlite3_exec(db_.get(), sql.c_str(), nullptr, nullptr, nullptr));
  }
  Statement prepare(const char* sql) const {
    sqlite3_stmt* statement = nullptr;
    require(::sqlite3_prepare_v2(db_.get(), sql, -1, &statement, nullptr));
    return Statement(statement);
  }
  /// Returns the columns of the first row, if there is one.
  std::vector<std::string> run(const Statement& statement,
                               std::initializer_list<std::string_view> arguments = {}) const {
    sqlite3_stmt* const raw = statement.get();
    int index = 0;
    for (const std::string_view bytes : arguments)
      require(::sqlite3_bind_blob64(raw, ++index, bytes.data(), bytes.size(), SQLITE_STATIC));
    require(::sqlite3_step(raw));
    std::vector<std::string> columns;
    for (int i = 0; i < ::sqlite3_data_count(raw); ++i) {
      const auto* const bytes = static_cast<const char*>(::sqlite3_column_blob(raw, i));
      columns.emplace_back(bytes, static_cast<std::size_t>(::sqlite3_column_bytes(raw, i)));
    }
    require(::sqlite3_reset(raw));
    return columns;
  }

  std::unique_ptr<sqlite3, Close> db_;  // outlives the statements
  Statement begin_, begin_writing_, commit_, get_, put_, head_, remove_;
};

}  // namespace

Connect connect_sqlite(const std::string& directory, Sync sync) {
  std::filesystem::create_directories(directory);
  return [file = directory + "/kv.sqlite", sync] {
    return std::make_unique<SqliteSession>(file, sync);
  };
}

}  // namespace cairn::embedded
