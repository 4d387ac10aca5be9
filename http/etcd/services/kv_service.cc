// Range, Put, DeleteRange and Compact.
#include <memory>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"

namespace cairn::http::etcd {
namespace {

std::size_t encoded_size_of(const std::vector<kv::Item>& items) {
  constexpr std::size_t kUsualOverhead = 40;
  std::size_t bytes = 0;
  for (const kv::Item& item : items) bytes += item.key.size() + item.value.size() + kUsualOverhead;
  return bytes;
}

void get_one(const CallPtr& call, wire::RangeRequest&& request) {
  const auto consistency =
      request.serializable ? kv::Consistency::kEventual : kv::Consistency::kLinearizable;
  call->store().get(
      std::move(request.key), {.consistency = consistency, .timeout = call->timeout()},
      [call](const kv::Result<kv::ReadResult>& read) {
        if (!call->check(read)) return;
        wire::RangeResponse response{.header = call->header(read->revision)};
        if (read->item) {
          if (!call->affords(read->item->value.size())) return;
          wire::append_key_value(response.encoded_kvs, call->format(), view_of(*read->item));
          response.count = 1;
        }
        call->reply(response);
      });
}

/// etcd answers in one message, so the store's pages are joined. All are read at one revision.
struct JoinedRange {
  kv::RangeRead rest;
  std::size_t held_besides = 0;
  std::function<void(wire::RangeResponse&)> then;
  wire::RangeResponse response{};

  /// Returns whether another page is needed.
  bool add(Call& call, const kv::RangePage& page) {
    const std::size_t bytes = encoded_size_of(page.items);
    if (!call.affords(bytes)) return false;
    wire::EncodedList& kvs = response.encoded_kvs;
    if (kvs.count == 0) {
      response.header = call.header(page.revision);
      response.count = as_signed(page.count);
      kvs.bytes.reserve(bytes);
    }
    for (const kv::Item& item : page.items)
      wire::append_key_value(kvs, call.format(), view_of(item));
    call.hold(held_besides + kvs.bytes.size());
    response.more = page.more;
    if (!page.more || page.items.empty() || page.items.size() == rest.query.limit) return false;
    if (rest.query.limit != 0) rest.query.limit -= page.items.size();
    if (rest.query.revision == 0) rest.query.revision = page.revision;
    if (rest.query.descending)
      rest.keys.end = page.items.back().key;
    else
      rest.keys.key = page.items.back().key + '\0';
    return true;
  }
};

void read_pages(const CallPtr& asking, const std::shared_ptr<JoinedRange>& range) {
  ask_store(asking, range->rest, [range](const CallPtr& call, const kv::RangePage& page) {
    range->add(*call, page) ? read_pages(call, range) : range->then(range->response);
  });
}

void delete_one(const CallPtr& call, wire::DeleteRangeRequest&& request) {
  call->store().remove(
      std::move(request.key), {.return_previous = request.prev_kv, .timeout = call->timeout()},
      [call](kv::Result<kv::RemoveResult> removed) {
        if (!call->check(removed)) return;
        wire::DeleteRangeResponse response{.header = call->header(removed->revision),
                                           .deleted = removed->deleted ? 1 : 0};
        if (removed->previous) {
          if (!call->affords_after_write(removed->previous->value.size())) return;
          response.prev_kvs.push_back(key_value_of(std::move(*removed->previous)));
        }
        call->reply(response);
      });
}

void put_keeping(const CallPtr& asking, wire::PutRequest&& request) {
  ask_store(asking, kv::RangeTxn{.then = {operation_of(std::move(request))}},
            [](const CallPtr& call, kv::RangeTxnResult& result) {
              if (!call->affords_after_write(encoded_size_of(result.results.at(0).items))) return;
              wire::PutResponse response{.header = call->header(result.revision)};
              for (kv::Item& item : result.results.at(0).items)
                response.prev_kv = key_value_of(std::move(item));
              call->reply(response);
            });
}

/// A range that is too large for one transaction is deleted in several.
struct StepwiseDelete {
  kv::RangeTxn step;
  wire::DeleteRangeResponse response{};
  std::size_t bytes = 0;
};

void delete_in_steps(const CallPtr& call, const std::shared_ptr<StepwiseDelete>& work) {
  call->next_step().request(work->step, [call, work](kv::Result<kv::Reply> reply) {
    wire::DeleteRangeResponse& response = work->response;
    const auto give_up = [&](const std::string& why) {
      call->finish({wire::Code::kAborted,
                    "cairn: only a part of the range is deleted, so repeat the request: " + why});
    };
    if (!reply && response.deleted > 0) return give_up(reply.error().message());
    if (!call->check(reply)) return;
    auto& result = std::get<kv::RangeTxnResult>(*reply);
    kv::RangeOpResult& removed = result.results.at(0);
    response.header = call->header(result.revision);
    response.deleted += as_signed(removed.count);
    const std::size_t bytes = encoded_size_of(removed.items);
    if (!removed.more && !call->affords_after_write(bytes)) return;
    work->bytes += bytes;
    call->hold(work->bytes);
    for (kv::Item& item : removed.items) response.prev_kvs.push_back(key_value_of(std::move(item)));
    if (!removed.more) return call->reply(response);
    call->may_hold(0) ? delete_in_steps(call, work) : give_up("the old items take too much memory");
  });
}

}  // namespace

void read_whole_range(const CallPtr& call, kv::RangeRead read, std::size_t held_bytes,
                      std::function<void(wire::RangeResponse&)> then) {
  read_pages(call, std::make_shared<JoinedRange>(
                       JoinedRange{std::move(read), held_bytes, std::move(then)}));
}

void serve_range(const CallPtr& call, wire::RangeRequest&& request) {
  request.serializable = request.serializable && call->may_read_locally();
  if (is_plain_get(request)) return get_one(call, std::move(request));
  kv::RangeRead read{.query = query_of(request), .eventual = request.serializable};
  read.keys = {std::move(request.key), std::move(request.range_end)};
  read_whole_range(call, std::move(read), 0,
                   [call](const wire::RangeResponse& response) { call->reply(response); });
}

void serve_put(const CallPtr& call, wire::PutRequest&& request) {
  if (request.ignore_value || request.ignore_lease) {
    if (wire::Status status = check_put(request); !status.ok())
      return call->finish(std::move(status));
    return put_keeping(call, std::move(request));
  }
  call->store().put(std::move(request.key), std::move(request.value),
                    {.return_previous = request.prev_kv,
                     .timeout = call->timeout(),
                     .lease = static_cast<kv::LeaseId>(request.lease)},
                    [call](kv::Result<kv::PutResult> put) {
                      if (!call->check(put)) return;
                      if (put->previous && !call->affords_after_write(put->previous->value.size()))
                        return;
                      wire::PutResponse response{.header = call->header(put->revision)};
                      if (put->previous) response.prev_kv = key_value_of(std::move(*put->previous));
                      call->reply(response);
                    });
}

void serve_delete(const CallPtr& call, wire::DeleteRangeRequest&& request) {
  if (request.range_end.empty()) return delete_one(call, std::move(request));
  const auto work = std::make_shared<StepwiseDelete>();
  work->step.timeout = call->timeout();
  work->step.then.emplace_back(operation_of(std::move(request))).partial = true;
  delete_in_steps(call, work);
}

void serve_compact(const CallPtr& call, wire::CompactionRequest&& request) {
  if (request.revision <= 0) return call->finish(wire::errors::kCompacted);
  ask_store(call, kv::HistoryRequest{.compact = zero_if_negative(request.revision)},
            ReplyWithHeader());
}

}  // namespace cairn::http::etcd
