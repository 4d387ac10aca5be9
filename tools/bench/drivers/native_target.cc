#include "tools/bench/drivers/native_target.h"

#include <algorithm>
#include <utility>

#include "tools/bench/drivers/library_calls.h"

namespace cairn::tools::bench {

NativeTarget::NativeTarget(const Work& work, std::vector<std::string> endpoints,
                           const Concurrency& concurrency, kv::ClientOptions options)
    : work_(work),
      endpoints_(std::move(endpoints)),
      concurrency_(concurrency),
      options_(options),
      values_(work.value_size, work.seed) {}

std::string NativeTarget::open() {
  constexpr std::size_t kPerClientMax = 64;
  const std::size_t threads = std::min(concurrency_.threads, concurrency_.clients);
  const std::size_t connections =
      concurrency_.connections != 0 ? concurrency_.connections : threads;
  const std::size_t count =
      std::clamp(threads, (connections + kPerClientMax - 1) / kPerClientMax, connections);
  clients_.clear();
  for (std::size_t i = 0; i < count; ++i) {
    kv::ClientOptions options = options_;
    options.connections_per_node = share(connections, i, count);
    auto client = kv::Client::connect(endpoints_, options);
    if (client.has_error()) return client.error().message();
    clients_.push_back(std::move(*client));
  }
  // A client is content with one endpoint, so each is tried alone.
  for (std::size_t i = 0; endpoints_.size() > 1 && i < endpoints_.size(); ++i) {
    kv::ClientOptions options = options_;
    options.connect_timeout = std::min(options.connect_timeout, std::chrono::milliseconds{2000});
    if (const auto client = kv::Client::connect({endpoints_[i]}, options); !client)
      dead_endpoints_["cairn://" + endpoints_[i]] = kv::name(client.error().code);
  }
  return "";
}

std::size_t NativeTarget::connections() const {
  std::size_t open = 0;
  for (const kv::Client& client : clients_) open += client.stats().connections;
  return open;
}

std::string NativeTarget::why_cut_off() const {
  if (connections() > 0) return "";
  std::string urls;
  for (const std::string& address : endpoints_)
    urls += (urls.empty() ? "cairn://" : ",cairn://") + address;
  return urls + ": the connection is lost, and no node has taken a new one";
}

void NativeTarget::hang_up() {
  for (kv::Client& client : clients_) client.stop();
}

void NativeTarget::call(std::size_t door, const Operation& operation, Done done) {
  library_call(clients_[door], work_, values_, operation, std::move(done));
}

}  // namespace cairn::tools::bench
