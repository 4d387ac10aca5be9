// dqlite's side of driver.h; benchmarks/peers/programs.sh builds it. The library has no calls for
// SQL, so each thread speaks its wire protocol to the leader, with prepared statements. Only the
// leader reads, and it asks no quorum first.
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <iostream>
#include <stdexcept>
#include <thread>

extern "C" {
#include <dqlite.h>
}

#include "benchmarks/replicated/driver.h"

namespace cairn::replicated {
namespace {

// The protocol's messages consist of words of eight bytes, and begin with one as their header.
constexpr long kWordBytes = 8;
constexpr std::uint64_t kProtocolVersion = 1, kVoterRole = 0;
constexpr char kBlobType = 4, kFailureAnswer = 0;

enum class Request : std::uint64_t {
  kLeader = 0,
  kOpen = 3,
  kPrepare = 4,
  kExecute = 5,
  kQuery = 6,
  kAddNode = 12,
  kAssignRole = 13,
};

std::string word(std::uint64_t number) {
  return {reinterpret_cast<const char*>(&number), kWordBytes};
}

std::string padded(std::string bytes) {
  bytes.append(-bytes.size() % kWordBytes, '\0');
  return bytes;
}

std::string text(std::string_view letters) {
  return padded(std::string(letters) + '\0');
}

class Connection {
 public:
  explicit Connection(std::uint16_t port) : link_(connect_to(port)) {
    send(link_, word(kProtocolVersion).data(), kWordBytes, MSG_NOSIGNAL);
  }
  ~Connection() { close(link_); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  bool ask(Request type, const std::string& body) {
    const std::uint64_t header = body.size() / kWordBytes | static_cast<std::uint64_t>(type) << 32;
    const std::string request = word(header) + body;
    if (send(link_, request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request)) {
      return false;
    }
    std::uint32_t body_words = 0;
    for (long received = 0; received < kWordBytes * (1 + body_words);) {
      const long got = read(link_, &answer_[received], answer_.size() - received);
      if (got <= 0) return false;
      received += got;
      if (received >= kWordBytes) std::memcpy(&body_words, answer_.data(), sizeof body_words);
    }
    if (answer_[sizeof body_words] != kFailureAnswer) return true;
    std::cerr << "request " << static_cast<int>(type) << ": " << answer_at(1) << '\n';
    return false;
  }

  /// Points to a word of the last answer's body.
  [[nodiscard]] const char* answer_at(std::size_t index) const {
    return &answer_[kWordBytes * (1 + index)];
  }

  [[nodiscard]] std::uint64_t answer_word(std::size_t index) const {
    std::uint64_t number = 0;
    std::memcpy(&number, answer_at(index), kWordBytes);
    return number;
  }

 private:
  const int link_;
  std::string answer_ = std::string(1 << 16, '\0');
};

/// A connection with the database open and its statements prepared.
class Session {
 public:
  Session(std::uint16_t port, bool creates_table) : connection_(port) {
    if (connection_.ask(Request::kOpen, text("bench") + word(0) + text(""))) {
      database_ = static_cast<std::uint32_t>(connection_.answer_word(0));
    }
    if (creates_table) execute("CREATE TABLE kv (k BLOB PRIMARY KEY, v BLOB) WITHOUT ROWID");
    put_ = prepare("INSERT INTO kv VALUES (?1, ?2) ON CONFLICT DO UPDATE SET v = ?2");
    get_ = prepare("SELECT v FROM kv WHERE k = ?");
    add_ = prepare(
        "INSERT INTO kv VALUES (?, CAST('1' AS BLOB)) "
        "ON CONFLICT DO UPDATE SET v = CAST(v + 1 AS BLOB)");
    swap_ = prepare("INSERT INTO kv VALUES (?1, ?3) ON CONFLICT DO UPDATE SET v = ?3 WHERE v = ?2");
  }

  bool execute(std::string_view sql) { return call(Request::kExecute, prepare(sql), {}); }
  bool add(std::string_view key) { return call(Request::kExecute, add_, {key}); }
  bool put(std::string_view key, std::string_view value) {
    return call(Request::kExecute, put_, {key, value});
  }

  std::optional<std::string> get(std::string_view key) {
    enum AnswerWord { kColumns, kColumnName, kTypesOrEnd, kLength, kBytes };
    if (!call(Request::kQuery, get_, {key})) return std::nullopt;
    if (connection_.answer_word(kColumns) != 1) return "";
    if (connection_.answer_word(kTypesOrEnd) != kBlobType) return "";
    return std::string(connection_.answer_at(kBytes), connection_.answer_word(kLength));
  }

  bool update(std::string_view key) {
    constexpr std::size_t kRowsChanged = 1;  // the word of the answer
    for (int tries = 0; tries < 1000; ++tries) {
      const auto was = get(key);
      if (!was) return false;
      const std::string next = std::to_string(std::atol(was->c_str()) + 1);
      if (!call(Request::kExecute, swap_, {key, *was, next})) return false;
      if (connection_.answer_word(kRowsChanged) == 1) return true;
    }
    return false;
  }

 private:
  std::uint64_t prepare(std::string_view sql) {
    const bool ok = connection_.ask(Request::kPrepare, word(database_) + text(sql));
    return ok ? connection_.answer_word(0) : 0;
  }

  bool call(Request type, std::uint64_t statement, std::initializer_list<std::string_view> blobs) {
    std::string body = word(statement);
    if (blobs.size() != 0) {
      body += padded(static_cast<char>(blobs.size()) + std::string(blobs.size(), kBlobType));
    }
    for (const std::string_view blob : blobs) body += word(blob.size()) + padded(std::string(blob));
    return connection_.ask(type, body);
  }

  Connection connection_;
  std::uint64_t database_ = 0, put_ = 0, get_ = 0, add_ = 0, swap_ = 0;
};

void ask_until_granted(std::uint16_t port, Request type, const std::string& body) {
  for (int tries = 0; !Connection(port).ask(type, body); ++tries) {
    if (tries == 100) throw std::runtime_error("the cluster could not be formed");
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
  }
}

class DqliteSide : public Side {
 public:
  explicit DqliteSide(const NodeArguments& node) : node_(node) {
    start_server();
    if (node.id != 1) return;
    for (unsigned other = 2; other <= node.ports.size(); ++other) {
      ask_until_granted(node.port_of(other), Request::kLeader, word(0));
      ask_until_granted(node.port_of(1), Request::kAddNode,
                        word(other) + text(node.address_of(other)));
      ask_until_granted(node.port_of(1), Request::kAssignRole, word(other) + word(kVoterRole));
    }
  }

  bool leads() override { return leader() == node_.id; }

  bool load(unsigned keys) override {
    constexpr unsigned kRowsOfAStatement = 5000;
    sessions_leader_ = node_.id;
    Session& session = sessions_.emplace_back(node_.port_of(node_.id), true);
    for (unsigned first = 0; first < keys; first += kRowsOfAStatement) {
      const std::string sql = "WITH RECURSIVE s(n) AS (SELECT " + std::to_string(first) +
                              " UNION ALL SELECT n + 1 FROM s LIMIT " +
                              std::to_string(std::min(kRowsOfAStatement, keys - first)) +
                              ") INSERT INTO kv SELECT CAST(printf('k%015d', n) AS BLOB), " +
                              "randomblob(" + std::to_string(kValueBytes) + ") FROM s";
      if (!session.execute(sql)) return false;
    }
    return true;
  }

  void prepare(unsigned callers) override {
    if (const unsigned now = leader(); now != 0 && now != sessions_leader_) {
      sessions_.clear();
      sessions_leader_ = now;
    }
    while (sessions_.size() < callers) {
      sessions_.emplace_back(node_.port_of(sessions_leader_), false);
    }
  }

  bool put(std::string_view key, std::string_view value) override { return own().put(key, value); }
  bool add(std::string_view key) override { return own().add(key); }
  bool update(std::string_view key) override { return own().update(key); }
  std::optional<std::string> get(std::string_view key, ReadLevel /*level*/) override {
    return own().get(key);
  }

 private:
  /// By default the whole database would be written out after each 1,024 entries, and a second
  /// writer would be refused.
  void start_server() {
    constexpr unsigned kSnapshotEntries = 32'768, kBusyTimeoutMs = 10'000;
    const std::string address = node_.address_of(node_.id);
    dqlite_node* server = nullptr;
    if (dqlite_node_create(node_.id, address.c_str(), node_.directory.c_str(), &server) != 0 ||
        dqlite_node_set_bind_address(server, address.c_str()) != 0 ||
        dqlite_node_set_snapshot_params(server, kSnapshotEntries, kSnapshotEntries) != 0 ||
        dqlite_node_set_busy_timeout(server, kBusyTimeoutMs) != 0 ||
        dqlite_node_start(server) != 0) {
      throw std::runtime_error(dqlite_node_errmsg(server));
    }
  }

  unsigned leader() const {
    Connection connection(node_.port_of(node_.id));
    return connection.ask(Request::kLeader, word(0)) ? connection.answer_word(0) : 0;
  }

  Session& own() { return sessions_.at(caller_number); }

  const NodeArguments node_;
  unsigned sessions_leader_ = 1;
  std::deque<Session> sessions_;
};

}  // namespace
}  // namespace cairn::replicated

int main(int count, char** words) {
  const auto node = cairn::replicated::parse_arguments(count, words);
  cairn::replicated::DqliteSide side(node);
  serve(side, node.keys);
}
