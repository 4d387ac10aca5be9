// Passes a request's timed phases to the code that answers it, bypassing the layers in between.
// Code that completes a step (a proposal, a read, a request to a peer) puts its spans on the
// TraceContext while it calls back. Answers propagate inside that call, so the outermost callback
// finds the spans. Nothing is allocated. Only the event loop uses these classes.
#pragma once

#include <boost/container/static_vector.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>

#include "cairn/kv/item.h"
#include "raft/types.h"

namespace cairn::kv {

/// One timed phase of a request, in compact form. The values of Kind are sent between nodes.
struct PhaseSpan {
  enum class Kind : std::uint8_t {
    kQueue,
    kForward,
    kPropose,
    kLog,
    kAck,
    kCommit,
    kApply,
    kConfirm,
    kRead,
    // Only a transaction's coordinator records kPrepare and kDecide, so they are never sent.
    kPrepare,
    kDecide,
  };
  Kind kind = Kind::kQueue;
  bool unfinished = false;  // the request ended before this phase did
  ReadPath path{};          // set for kRead
  std::uint32_t node = 0;   // the node that spent the time or acknowledged; 0 is this node
  std::chrono::microseconds took{0};

  /// Says whether the span overlaps others. The log and the acknowledgements lie within the commit,
  /// and the decision covers the spans after it. All other spans follow each other.
  [[nodiscard]] bool overlaps() const {
    return kind == Kind::kLog || kind == Kind::kAck || kind == Kind::kDecide;
  }
};

/// The spans of one step, in the order in which they began.
class PhaseSpans {
 public:
  static constexpr std::size_t kMost = 16;

  std::chrono::microseconds begun{0};  // on this node's monotonic clock
  raft::GroupId group = 0;             // 0 if no partition is known

  /// Appends a span, or drops it if there are kMost already.
  void add(const PhaseSpan& span) {
    if (spans_.size() < kMost) spans_.push_back(span);
  }
  [[nodiscard]] std::span<const PhaseSpan> all() const { return {spans_.data(), spans_.size()}; }

 private:
  boost::container::static_vector<PhaseSpan, kMost> spans_;
};

struct RequestTrace;

class TraceContext {
 public:
  /// Makes `spans` the trace's spans while this object lives. Both pointers may be null.
  class Scope {
   public:
    Scope(TraceContext* trace, const PhaseSpans* spans)
        : trace_(trace), outer_(trace != nullptr ? std::exchange(trace->spans_, spans) : nullptr) {}
    ~Scope() {
      if (trace_ != nullptr) trace_->spans_ = outer_;
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    TraceContext* const trace_;
    const PhaseSpans* const outer_;
  };

  /// Makes `request`, which may be null, the current sampled request (request_trace.h) while this
  /// object lives.
  class Working {
   public:
    Working(TraceContext& context, std::shared_ptr<RequestTrace> request)
        : context_(context), other_(std::move(request)) {
      context_.sampled_.swap(other_);
    }
    ~Working() { context_.sampled_.swap(other_); }
    Working(const Working&) = delete;
    Working& operator=(const Working&) = delete;

   private:
    TraceContext& context_;
    std::shared_ptr<RequestTrace> other_;
  };

  [[nodiscard]] const std::shared_ptr<RequestTrace>& sampled() const { return sampled_; }
  /// Returns the spans of the step that is being answered, or null.
  [[nodiscard]] const PhaseSpans* spans() const { return spans_; }
  /// Returns the spans of a request that arrived at `arrived`, preceded by a span for its time in
  /// the queue. Returns none if the current step began before the request, and so belongs to
  /// another request.
  [[nodiscard]] PhaseSpans since(std::chrono::microseconds arrived) const;

 private:
  const PhaseSpans* spans_ = nullptr;
  std::shared_ptr<RequestTrace> sampled_;
};

/// Returns the spans of a request to `peer`: those that the peer reported, and the rest as
/// forwarding. `there` is null if no reply came.
[[nodiscard]] PhaseSpans forwarded_spans(raft::NodeId peer, std::chrono::microseconds sent,
                                         std::chrono::microseconds now, const PhaseSpans* there);

}  // namespace cairn::kv
