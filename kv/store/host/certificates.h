// The TLS contexts of a node: one for its peers, one for its clients. It reloads their files when
// they change, and tells the operator of certificates that expire soon and of handshakes that fail.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "net/loop/asio_loop.h"
#include "net/tls/tls_context.h"

namespace cairn::kv {

class Certificates {
 public:
  /// Reads the files that the options name, and watches them while the loop runs. Fails with
  /// kConfiguration. The loop must stop before this object is destroyed.
  [[nodiscard]] Result<void> open(const Options& options, net::AsioLoop& loop);

  /// Return the TLS context of the peer port or the client port, or null if that port has no TLS.
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& peers() const { return sides_[0].context; }
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& clients() const {
    return sides_[1].context;
  }
  void add_metrics(std::vector<Sample>& out) const;
  void add_warnings(std::vector<NodeWarning>& out) const;
  /// Reloads the files now, and logs the outcome even if they are unchanged. Loop thread only.
  void reload();

 private:
  struct Side {
    const char* name = "";
    std::shared_ptr<net::TlsContext> context{};
    net::TlsStatus told{};  // the status as last logged, so that only changes are logged
    std::chrono::microseconds next_warning{0};
    std::chrono::microseconds next_failures{0};
  };

  void schedule_look(std::chrono::microseconds delay);
  /// Reloads the files and logs what is new. This runs off the loop, since it reads files.
  void look(Side& side, bool asked) const;
  void tell_failures(Side& side, const net::TlsStatus& status) const;
  void say(LogLine::Level level, const Side& side, const std::string& text,
           const char* event) const;

  std::array<Side, 2> sides_{Side{"peer"}, Side{"client"}};
  const Options* options_ = nullptr;
  net::AsioLoop* loop_ = nullptr;
};

}  // namespace cairn::kv
