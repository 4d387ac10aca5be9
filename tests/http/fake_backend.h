// A store in memory for the tests of the door: answers at once, later, or when the test says so.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/backend.h"

namespace cairn::http {

class FakeBackend final : public Backend {
 public:
  explicit FakeBackend(net::AsioLoop& loop) : loop_(loop) {}

  // It has no access control: tests/kv/rights tries the routes with a real store.
  std::shared_ptr<Backend> as(const kv::Credentials&, bool) override {
    return {std::shared_ptr<void>(), this};
  }
  kv::Result<void> permits(kv::Permission) const override { return {}; }
  std::uint64_t date_ms() const override { return loop_.wall_ms(); }

  enum class Answers { kAtOnce, kPosted, kHeld };

  // Set and used on the loop thread, or before the server starts.
  Answers answers = Answers::kAtOnce;
  std::optional<kv::Error> fail_with;  // all calls
  std::vector<std::string> reasons;
  kv::ClusterView cluster_view;
  kv::RingView ring_view{0, 1, {1}};
  std::vector<kv::Sample> samples;
  kv::NodeStatus node_status;
  kv::LogLine::Level level = kv::LogLine::Level::kInfo;
  std::vector<std::string> backup_pieces;
  bool backup_breaks = false;  // after the last piece
  kv::MemberPlan plan;
  kv::MemberChange last_change;
  kv::StateComparison last_comparison;
  kv::StateReport report;
  std::vector<std::string> calls;  // "put key", in the order in which they came
  kv::ReadOptions last_read;
  kv::WriteOptions last_write;
  kv::ScanOptions last_scan;
  kv::RemovePrefixOptions last_remove_prefix;
  std::size_t key_bytes_max = 4096;
  std::function<void()> before_put;  // what happens just before one
  std::vector<kv::SlowRequest> slow;
  kv::Served served;
  bool stops_are_late = false;  // A stopped request stays, as if its answer were on the way.

  /// A call of request() that has not been answered.
  struct Asked {
    kv::Request request;
    kv::Callback<kv::Reply> done;
    std::unique_ptr<std::stop_callback<std::function<void()>>> on_stop{};
  };
  std::list<Asked> asked;
  /// Answers the oldest of them.
  void reply(kv::Result<kv::Reply> result);

  /// Another client puts the same value again.
  void touch(const std::string& key) { items_.at(key).mod_revision = ++revision_; }

  [[nodiscard]] std::size_t held() const { return held_.size(); }
  void release(std::size_t index = 0) {
    auto go = std::move(held_.at(index));
    held_.erase(held_.begin() + static_cast<std::ptrdiff_t>(index));
    go();
  }
  void release_all() {
    while (!held_.empty()) release();
  }

  net::AsioLoop& loop() const override { return loop_; }

  void put(std::string key, std::string value, kv::WriteOptions options,
           kv::Callback<kv::PutResult> done) override;
  void remove(std::string key, kv::WriteOptions options,
              kv::Callback<kv::RemoveResult> done) override;
  void remove_prefix(std::string prefix, kv::RemovePrefixOptions options,
                     kv::Callback<kv::RemovePrefixResult> done) override;
  void get(std::string key, kv::ReadOptions options, kv::Callback<kv::ReadResult> done) override;
  void scan(kv::ScanOptions options, kv::Callback<kv::ScanResult> done) override;

  /// Keeps the request until the test calls reply(), or until it is stopped. Admin calls are
  /// answered like plain ones.
  void request(kv::Request request, kv::Callback<kv::Reply> done) override;
  std::size_t operations_max() const override { return 1024; }
  std::vector<kv::SlowRequest> slow_requests() const override { return slow; }

  void backup(kv::Callback<std::shared_ptr<kv::BackupStream>> done) override;
  std::vector<std::string> not_ready_reasons() const override { return reasons; }
  kv::ClusterView cluster() const override { return cluster_view; }
  kv::RingView ring(std::string_view) const override { return ring_view; }
  std::vector<kv::Sample> metrics() const override { return samples; }
  kv::NodeStatus status() const override { return node_status; }
  void drain(bool on) override { node_status.draining = on; }
  void set_log_level(kv::LogLine::Level least) override { level = least; }
  kv::LogLine::Level log_level() const override { return level; }

 private:
  using Map = std::map<std::string, kv::Item>;

  // Runs `work`, which makes the answer, and hands it to `done` in the chosen way.
  template <class T, class Work>
  void finish(kv::Callback<T> done, Work work) {
    kv::Result<T> result = fail_with ? kv::Result<T>(*fail_with) : work();
    switch (answers) {
      case Answers::kAtOnce:
        return done(std::move(result));
      case Answers::kPosted:
        return loop_.post([done = std::move(done), result]() { done(result); });
      case Answers::kHeld:
        held_.push_back([done = std::move(done), result]() { done(result); });
    }
  }
  [[nodiscard]] std::optional<kv::Error> refusal(const std::string& key,
                                                 const kv::WriteOptions& options) const;
  [[nodiscard]] std::optional<kv::Error> key_error(const std::string& key) const;
  bool administer(const kv::Request& request, kv::Callback<kv::Reply>& done);
  void note(std::string call) {
    if (calls.size() < 10'000) calls.push_back(std::move(call));
  }

  net::AsioLoop& loop_;
  Map items_;
  kv::Revision revision_ = 1000;
  std::map<std::string, kv::PutResult> first_answers_;
  std::vector<std::function<void()>> held_;
};

}  // namespace cairn::http
