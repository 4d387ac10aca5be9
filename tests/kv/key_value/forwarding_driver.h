// A driver that passes everything on. A test overrides the call that it wants to disturb.
#pragma once

#include <memory>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"

namespace cairn::kv {

class ForwardingDriver : public Driver {
 public:
  explicit ForwardingDriver(const KeyValue& real) : real_(real.driver()) {}

  void put(std::string&& key, std::string&& value, WriteOptions&& options,
           Callback<PutResult>&& done) override {
    real_->put(std::move(key), std::move(value), std::move(options), std::move(done));
  }
  void remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) override {
    real_->remove(std::move(key), std::move(options), std::move(done));
  }
  void write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) override {
    real_->write(std::move(batch), std::move(options), std::move(done));
  }
  void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override {
    real_->remove_prefix(std::move(prefix), std::move(options), std::move(done));
  }
  void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) override {
    real_->get(std::move(key), std::move(options), std::move(done));
  }
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override {
    real_->scan(std::move(options), std::move(done));
  }
  void request(Request&& request, Callback<Reply>&& done) override {
    real_->request(std::move(request), std::move(done));
  }
  void after(std::chrono::microseconds delay, Callback<void>&& done) override {
    real_->after(delay, std::move(done));
  }
  [[nodiscard]] std::chrono::microseconds now() const override { return real_->now(); }
  std::uint64_t random() override { return real_->random(); }
  [[nodiscard]] std::chrono::milliseconds timeout() const override { return real_->timeout(); }
  [[nodiscard]] std::optional<std::chrono::milliseconds> idempotency_window() const override {
    return real_->idempotency_window();
  }
  Result<void> wait(const std::function<void(Wake)>& begin) override { return real_->wait(begin); }

 private:
  const std::shared_ptr<Driver> real_;
};

}  // namespace cairn::kv
