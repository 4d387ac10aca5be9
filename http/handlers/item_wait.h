// A read that waits until its item is another: it reads, waits for an event of the key behind the
// revision that it read at, and reads again.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include "cairn/kv/events.h"
#include "cairn/kv/item.h"
#include "http/handlers/backend.h"
#include "http/routing/conditions.h"

namespace cairn::http {

/// It lives until it has called `done`.
class ItemWait : public std::enable_shared_from_this<ItemWait> {
 public:
  struct Terms {
    std::string key;
    kv::ReadOptions read;
    TagList known;  // The wait lasts while these name the item.
    std::chrono::steady_clock::time_point deadline;
    std::stop_token stop;
  };

  /// `done` gets the last read, which shows an item that `known` names only if the time is over.
  ItemWait(Backend& backend, Terms terms, kv::Callback<kv::ReadResult> done);
  void read();

 private:
  void on_read(kv::Result<kv::ReadResult> result);
  void on_events(const kv::Result<kv::EventBatch>& batch);

  Backend& backend_;
  Terms terms_;
  const kv::Callback<kv::ReadResult> done_;
};

}  // namespace cairn::http
