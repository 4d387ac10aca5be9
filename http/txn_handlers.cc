// POST /v1/txn.
#include <optional>
#include <string>
#include <utility>

#include "http/handlers.h"
#include "http/params.h"
#include "http/serve.h"
#include "http/txn_json.h"

namespace cairn::http {

void handle_txn(HandlerContext& context, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  std::string idempotency_key = params.idempotency_key();
  std::optional<kv::Fence> fence = params.fence();
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  kv::Result<kv::Txn> txn = read_txn(call.body, context.backend.operations_max());
  if (!txn) return answer_error(txn.error(), true, false, respond);
  if (fence && txn->fence)
    return answer_bad_request(call, "If-Fence and the field \"fence\" exclude each other", respond);
  if (fence) txn->fence = std::move(fence);
  txn->idempotency_key = std::move(idempotency_key);
  auto render = [asked = PreviousAsked(*txn)](const kv::TxnResult& result) {
    return render_txn(result, asked);
  };
  serve(context.backend, call, std::move(*txn), std::move(respond), std::move(render));
}

}  // namespace cairn::http
