// Looks at the servers once a second while a run goes on: who leads, what their metrics say.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tools/bench/measure/marks.h"
#include "tools/bench/measure/server_history.h"
#include "tools/lib/client/http_client.h"

namespace cairn::tools::bench {

/// What the servers that answered have told during a run.
struct Watched {
  std::vector<Span> spans;
  std::vector<ServerSeries> servers;
};

class Watcher {
 public:
  /// Begins now; `marks` outlives it.
  Watcher(const std::vector<Endpoint>& endpoints, Marks& marks);
  ~Watcher();
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  /// Both read the servers' metrics at once, so that what end_run() returns covers the same time
  /// as the run's own figures.
  void begin_run();
  [[nodiscard]] Watched end_run();

 private:
  struct Node {
    explicit Node(const Endpoint& endpoint) : client(endpoint), name(endpoint.authority()) {}
    HttpClient client;
    bool answers = true;
    std::string name;  // its address until it has told its id
    ServerHistory history;
  };
  struct Leadership {
    std::uint64_t leader = 0, term = 0;
  };

  void run();
  void look_at(Node& node);
  void note_changes(const Node& node, const MetricsPage& before, const MetricsPage& now);
  void note_leaders(const std::string& cluster_view, Node& node);
  [[nodiscard]] std::optional<std::string> ask(Node& node, const char* target);

  Marks& marks_;
  std::mutex nodes_mutex_;  // guards nodes_ and leaders_, and is held while nodes are asked
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Leadership> leaders_;  // by partition
  std::mutex mutex_;                 // guards over_
  std::condition_variable over_cv_;
  bool over_ = false;
  std::thread thread_;
};

}  // namespace cairn::tools::bench
