// The least that a put or a get of driver.h needs: no Raft, no store, and one thread in each of
// three processes. Node 1 leads. For a put all three sync, and it waits for itself and one other.
// A get is one round trip. Every sync overwrites space that was written before.
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <thread>

#include "benchmarks/replicated/driver.h"

namespace cairn::replicated {
namespace {

constexpr long kLogBytes = 8 << 20;
constexpr long kMessageBytes = 300;
constexpr long kBatchBytes = 200 * kMessageBytes;
/// A message is one of these letters, repeated. Its answer is one byte.
constexpr char kSyncMessage = 's', kReadMessage = 'r';

void require(bool ok, const char* what) {
  if (ok) return;
  std::perror(what);
  std::_Exit(1);
}

class Log {
 public:
  explicit Log(const std::string& path) : file_(open(path.c_str(), O_CREAT | O_WRONLY, 0600)) {
    const std::array<char, 4096> zeros{};
    for (long size = 0; size < kLogBytes; size += zeros.size()) {
      require(write(file_, zeros.data(), zeros.size()) > 0, "write");
    }
    require(fsync(file_) == 0, "fsync");
  }

  void append_and_sync(long bytes) {
    if (end_ + bytes > kLogBytes) end_ = 0;
    require(pwrite(file_, record_.data(), bytes, end_) == bytes, "pwrite");
    require(fdatasync(file_) == 0, "fdatasync");
    end_ += bytes;
  }

 private:
  const int file_;
  const std::string record_ = std::string(kBatchBytes, 'x');
  long end_ = 0;
};

/// A follower that is behind syncs all that has arrived at once.
void follow(Log& log, int link) {
  require(link >= 0, "accept");
  std::array<char, kBatchBytes> buffer{};
  for (long got, unanswered = 0; (got = read(link, buffer.data(), buffer.size())) > 0;) {
    if (buffer[got - 1] == kSyncMessage) log.append_and_sync(got);
    unanswered += got;
    require(write(link, buffer.data(), unanswered / kMessageBytes) >= 0, "write");
    unanswered %= kMessageBytes;
  }
}

/// The leader's connection to a follower.
struct Follower {
  int link = -1;
  long answers_owed = 0;

  void connect(std::uint16_t port) {
    for (int tries = 0; (link = connect_to(port)) < 0; ++tries) {
      require(tries < 500, "connect");
      std::this_thread::sleep_for(std::chrono::milliseconds{20});
    }
  }

  void send(char kind) {
    const std::string message(kMessageBytes, kind);
    require(write(link, message.data(), kMessageBytes) == kMessageBytes, "write");
    ++answers_owed;
  }

  void receive() {
    char answers[4096];
    const long got = read(link, answers, sizeof answers);
    require(got > 0, "read");
    answers_owed -= got;
  }
};

class FloorSide : public Side {
 public:
  explicit FloorSide(const NodeArguments& node)
      : leads_(node.id == 1), log_(node.directory + "/log") {
    if (leads_) {
      first_.connect(node.port_of(2));
      second_.connect(node.port_of(3));
    } else {
      std::thread([this, port = node.port_of(node.id)] { follow(log_, accept_at(port)); }).detach();
    }
  }

  bool leads() override { return leads_; }
  bool load(unsigned /*keys*/) override { return true; }

  bool put(std::string_view /*key*/, std::string_view /*value*/) override {
    first_.send(kSyncMessage);
    second_.send(kSyncMessage);
    log_.append_and_sync(kMessageBytes);
    while (first_.answers_owed != 0 && second_.answers_owed != 0) {
      pollfd links[] = {{first_.link, POLLIN}, {second_.link, POLLIN}};
      poll(links, 2, -1);
      if (links[0].revents != 0) first_.receive();
      if (links[1].revents != 0) second_.receive();
    }
    return true;
  }

  std::optional<std::string> get(std::string_view /*key*/, ReadLevel level) override {
    if (level == ReadLevel::kLinearizable) {
      first_.send(kReadMessage);
      while (first_.answers_owed != 0) first_.receive();
    }
    return std::string(kValueBytes, ' ');
  }

 private:
  const bool leads_;
  Log log_;
  Follower first_, second_;
};

}  // namespace
}  // namespace cairn::replicated

int main(int count, char** words) {
  const auto node = cairn::replicated::parse_arguments(count, words);
  cairn::replicated::FloorSide side(node);
  serve(side, node.keys);
}
