#include "tools/kvd/otlp_exporter.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <utility>
#include <vector>

#include "kv/node/hosting/runtime/samples.h"
#include "net/tls/tls_context.h"
#include "tools/kvd/otlp_json.h"
#include "tools/lib/client/http_client.h"
#include "tools/lib/text/units.h"
#include "wal/port/mutex.h"

namespace cairn::tools {

class OtlpExporter::Queue {
 public:
  using Spans = std::vector<kv::TraceSpan>;

  Queue(OtlpOptions options, std::function<void(const kv::LogLine&)> log)
      : options_(std::move(options)),
        batch_spans_(std::min(kBatchSpans, options_.queue_spans_max / 2)),
        log_(std::move(log)) {}

  /// The spans of a request are kept or dropped together.
  void add(Spans spans) {
    const std::lock_guard lock(mutex_);
    if (queued_ + spans.size() > options_.queue_spans_max) {
      overflowed_ += spans.size();
      return;
    }
    const std::uint64_t before = std::exchange(queued_, queued_ + spans.size());
    requests_.push_back(std::move(spans));
    if (before == 0 || (before < batch_spans_ && queued_ >= batch_spans_)) changed_.notify_all();
  }

  void send_until_stopped() {
    HttpClient client(options_.collector);
    for (Spans batch = next_batch(); !batch.empty(); batch = next_batch()) {
      const HttpRequest request{
          "POST", options_.path, {{"Content-Type", "application/json"}}, otlp_request(batch)};
      count(batch.size(), deliver(client, request));
    }
    const std::lock_guard lock(mutex_);
    finished_ = true;
    changed_.notify_all();
  }

  /// Returns false if the sender still waits for the collector. It logs and sends no more then.
  [[nodiscard]] bool stop() {
    std::unique_lock lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
    changed_.wait_for(lock, kFlushWithin, [this]() CAIRN_REQUIRES(mutex_) { return finished_; });
    log_ = nullptr;
    requests_.clear();
    return finished_;
  }

  void add_metrics(kv::Samples out) {
    const std::lock_guard lock(mutex_);
    out.counter("cairn_trace_spans_sent_total", "spans that the collector has taken", sent_);
    for (const auto& [reason, spans] :
         {std::pair("queue_full", overflowed_), std::pair("collector", refused_)})
      out.counter("cairn_trace_spans_dropped_total", "spans that are lost", spans,
                  kv::label("reason", reason));
    out.counter("cairn_trace_retries_total", "batches that were sent again", retries_);
    out.gauge("cairn_trace_spans_queued", "spans that wait to be sent to the collector",
              static_cast<double>(queued_));
  }

 private:
  static constexpr std::uint64_t kBatchSpans = 2048;
  static constexpr std::chrono::milliseconds kGatherFor{200};
  static constexpr std::chrono::milliseconds kPauseAfterFailure{1000};
  static constexpr std::chrono::milliseconds kSendWithin{5000};
  static constexpr std::chrono::milliseconds kFlushWithin{400};
  static constexpr std::chrono::milliseconds kFirstRetryAfter{500};
  static constexpr std::uint64_t kRetryAfterSecondsMax = 60;

  /// OTLP names the statuses that may pass. A request without an answer may have been taken, so it
  /// is repeated only if it never left.
  static int tries_allowed(const Exchange& exchange) {
    if (!exchange.response) return exchange.connected ? 1 : 3;
    const int status = exchange.response->status;
    return status == 429 || (status >= 502 && status <= 504) ? 5 : 1;
  }

  /// Returns the last try. The pauses double, unless the collector asks for a longer one.
  Exchange deliver(HttpClient& client, const HttpRequest& request) {
    auto backoff = kFirstRetryAfter;
    for (int tries = 1;; ++tries, backoff *= 2) {
      Exchange exchange = client.send(request, std::chrono::steady_clock::now() + kSendWithin);
      const auto asked =
          parse_number(exchange.response ? exchange.response->field("retry-after") : "");
      const std::chrono::seconds wanted(std::min(asked.value_or(0), kRetryAfterSecondsMax));
      std::unique_lock lock(mutex_);
      if (tries >= tries_allowed(exchange) || stopping_) return exchange;
      changed_.wait_for(lock, std::max<std::chrono::milliseconds>(backoff, wanted),
                        [this]() CAIRN_REQUIRES(mutex_) { return stopping_; });
      ++retries_;
    }
  }

  /// Waits for spans. Returns none only after stop().
  Spans next_batch() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this]() CAIRN_REQUIRES(mutex_) { return stopping_ || queued_ > 0; });
    changed_.wait_for(lock, failing_ ? kPauseAfterFailure : kGatherFor,
                      [this]() CAIRN_REQUIRES(mutex_) {
                        return stopping_ || (!failing_ && queued_ >= batch_spans_);
                      });
    std::vector<Spans> taken;
    std::uint64_t size = 0;
    for (; size < batch_spans_ && !requests_.empty(); requests_.pop_front())
      size += taken.emplace_back(std::move(requests_.front())).size();
    queued_ -= size;
    lock.unlock();
    Spans batch;
    batch.reserve(size);
    for (const Spans& spans : taken) batch.insert(batch.end(), spans.begin(), spans.end());
    return batch;
  }

  /// The log gets a line when the collector begins to fail, and one when it has recovered.
  void count(std::uint64_t spans, const Exchange& exchange) {
    const std::optional<HttpResponse>& response = exchange.response;
    const bool failed = !response || response->status / 100 != 2;
    const auto lost = failed ? spans : std::min(spans, otlp_rejected_spans(response->body));
    const std::lock_guard lock(mutex_);
    sent_ += spans - lost;
    refused_ += lost;
    if (std::exchange(failing_, failed) == failed || !log_) return;
    const std::string collector = "the collector at " + options_.collector.url();
    if (!failed) return log_({kv::LogLine::Level::kInfo, collector + " takes spans again"});
    const std::string why =
        response ? "status " + std::to_string(response->status) : exchange.error;
    log_({kv::LogLine::Level::kWarning,
          collector + " takes no spans (" + why + "): check it and --otlp-endpoint"});
  }

  const OtlpOptions options_;
  const std::uint64_t batch_spans_;
  port::Mutex mutex_;  // is never held while encoding or sending
  std::condition_variable changed_;
  std::function<void(const kv::LogLine&)> log_ CAIRN_GUARDED_BY(mutex_);
  std::deque<Spans> requests_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t queued_ CAIRN_GUARDED_BY(mutex_) = 0;      // in spans
  std::uint64_t sent_ CAIRN_GUARDED_BY(mutex_) = 0;        // in spans
  std::uint64_t overflowed_ CAIRN_GUARDED_BY(mutex_) = 0;  // in spans
  std::uint64_t refused_ CAIRN_GUARDED_BY(mutex_) = 0;     // in spans
  std::uint64_t retries_ CAIRN_GUARDED_BY(mutex_) = 0;
  bool failing_ CAIRN_GUARDED_BY(mutex_) = false;
  bool stopping_ CAIRN_GUARDED_BY(mutex_) = false;
  bool finished_ CAIRN_GUARDED_BY(mutex_) = false;
};

std::optional<std::string> OtlpExporter::start(KvdOptions& options) {
  OtlpOptions otlp = options.otlp;
  if (otlp.collector.host.empty()) return std::nullopt;
  if (otlp.collector.https) {
    auto tls = net::TlsContext::load({net::TlsRole::kClient, {}});
    if (!tls) return "--otlp-endpoint: " + tls.error().message;
    otlp.collector.tls = std::move(*tls);
  }
  queue_ = std::make_shared<Queue>(std::move(otlp), options.store.log);
  options.store.tracing.on_spans = std::bind_front(&Queue::add, queue_);
  options.http.more_metrics = [queue = queue_, others = std::move(options.http.more_metrics)] {
    std::vector<kv::Sample> samples = others ? others() : std::vector<kv::Sample>();
    queue->add_metrics(kv::Samples(samples));
    return samples;
  };
  sender_ = port::Thread("cairn-traces", std::bind_front(&Queue::send_until_stopped, queue_));
  return std::nullopt;
}

// A name lookup cannot be interrupted, so the thread is not always joined.
OtlpExporter::~OtlpExporter() {
  if (sender_.joinable()) queue_->stop() ? sender_.join() : sender_.detach();
}

}  // namespace cairn::tools
