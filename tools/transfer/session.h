// The requests of an export or an import: one connection to the cluster, and lists over it.
#pragma once

#include <boost/json/object.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "tools/lib/client/cluster_client.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/record.h"

namespace cairn::tools::transfer {

/// A request has failed for good. what() says where in the input, if that is known.
class RequestFailure : public Failure {
 public:
  RequestFailure(Answer failed, const std::string& place)
      : Failure(place), answer(std::move(failed)) {}

  /// Returns the code of a node's refusal, or nothing if there was no answer.
  [[nodiscard]] std::string code() const;

  Answer answer;
};

struct SessionOptions {
  std::vector<Endpoint> endpoints;
  std::chrono::milliseconds timeout{0};
  /// If it is set, every request asks where its time went, and this gets the answers.
  std::function<void(const HttpResponse&)> explain;
};

/// For one thread.
class Session {
 public:
  explicit Session(SessionOptions options)
      : options_(std::move(options)), client_(options_.endpoints, options_.timeout) {}

  /// Returns the body of a good answer, after failover and retries, or throws RequestFailure.
  std::string send(HttpRequest request);
  [[nodiscard]] boost::json::object get(const std::string& target);

  /// It is read once. If keys move later, a batch only costs more, since it may span partitions.
  [[nodiscard]] const kv::PartitionMap& partition_map();
  [[nodiscard]] std::uint32_t partitions() { return partition_map().size(); }
  /// Says whether a put can keep its key's ttl: from feature level 11 on.
  [[nodiscard]] bool keeps_ttls();
  /// Items up to this revision were put below feature level 5, and show no ttl if they have one.
  [[nodiscard]] std::uint64_t ttls_unknown_until();
  [[nodiscard]] const SessionOptions& options() const { return options_; }

 private:
  SessionOptions options_;
  ClusterClient client_;
  kv::PartitionMap partition_map_;
};

/// Reads a member that holds seconds; 0 if there is none.
[[nodiscard]] std::uint64_t milliseconds_of(const boost::json::object& object, const char* name);
/// Returns the first key behind all with this prefix, or nothing if there is none.
[[nodiscard]] std::string end_of_prefix(std::string prefix);

/// Returns the prefixes that a user may read, from the answer to GET /v1/auth/whoami.
[[nodiscard]] std::vector<std::string> readable_prefixes(const boost::json::object& caller);
[[nodiscard]] bool has_any_prefix(const std::string& key, const std::vector<std::string>& prefixes);

struct StoredItem : Record {
  std::uint64_t revision = 0;  // of its put
};

/// The items of a list in order, with one page in memory.
class Listing {
 public:
  /// `query` has the parameters of the list, but neither `limit` nor `cursor`.
  Listing(Session& session, std::string query) : session_(session), query_(std::move(query)) {}

  /// Returns the current item, or null at the end.
  [[nodiscard]] StoredItem* peek();
  void pop() { ++at_; }
  [[nodiscard]] bool needs_page() const { return at_ == page_.size() && !ended_; }

  /// That of the first page.
  [[nodiscard]] std::uint64_t revision() const { return revision_.value_or(0); }
  /// Says whether a page so far was of a later moment than the first.
  [[nodiscard]] bool has_moved() const { return moved_; }
  /// Says whether rights may have kept items out of the pages so far.
  [[nodiscard]] bool is_filtered() const { return filtered_; }
  void end_as_filtered() { ended_ = filtered_ = true; }

 private:
  void fetch();

  Session& session_;
  std::string query_;
  std::string cursor_;
  std::size_t limit_ = 100;  // It grows with each page.
  std::vector<StoredItem> page_;
  std::size_t at_ = 0;
  std::optional<std::uint64_t> revision_;
  bool ended_ = false, moved_ = false, filtered_ = false;
};

/// Finds the present items of ascending keys. It reads pages where the keys are dense, and jumps
/// over stretches that have none of them.
class Lookup {
 public:
  /// All keys will be below `end`, unless that is empty.
  Lookup(Session& session, const std::string& end);

  /// The next call invalidates the result.
  [[nodiscard]] const StoredItem* find(const std::string& key);
  [[nodiscard]] bool is_filtered() const { return filtered_; }

 private:
  Session& session_;
  std::string rest_of_query_;
  std::optional<Listing> listing_;
  bool filtered_ = false;
};

}  // namespace cairn::tools::transfer
