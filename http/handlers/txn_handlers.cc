// POST /v1/txn.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/json/txn_json.h"
#include "http/routing/params.h"
#include "kv/command/requests/description.h"

namespace cairn::http {
namespace {

void handle_txn(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  std::string idempotency_key = params.idempotency_key();
  std::optional<kv::Fence> fence = params.fence();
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

// These give the schema of what read_txn() reads.

struct OperationShape : kv::FieldListOf<kv::TxnOp> {
  static constexpr std::string_view kName = "Operation";
  static void list(auto& f, auto& x) {
    for (const char* name : {"put", "delete", "get", "list", "add", "delete_prefix", "claim"})
      f.json(name, x.key, style::kBytes);
    f.json("value", x.value, style::kBytes);
    f.json("by", x.by);
    f.json("limit", std::uint32_t{x.limit}, style::range(1, 10'000));
    f.json("start", x.start, style::kBytes);
    f.json("end", x.end, style::kBytes);
    f.json("reverse", x.reverse);
    f.json("under", x.under, style::kBytes);
    f.json("prev", x.return_previous);
    f.json("lease", x.lease);
    f.json("ttl", x.ttl);
    f.json("keep_ttl", x.keep_ttl);
    f.json("all", false);
  }
};

/// A member of a body that is null counts as absent, except within a condition.
std::string nullable_schema(const std::string& schema) {
  return R"({"anyOf":[)" + schema + R"(,{"type":"null"}]})";
}

std::string condition_schema(Schemas& named) {
  const std::string operand = R"({"type":["integer","string"]})";
  std::string relations;
  for (const char* name : {"eq", "ne", "lt", "le", "gt", "ge"})
    relations.append(",\"").append(name).append("\":").append(operand);
  const std::string comparison =
      name_schema(named, "ComparisonBody",
                  R"({"oneOf":[)" + operand + R"(,{"type":"object","properties":{)" +
                      relations.substr(1) + R"(},"additionalProperties":false}]})");
  std::string members = R"("exists":{"type":"boolean"})";
  for (const char* name : {"key", "prefix", "start", "end"})
    for (const char* form : {"", "_base64"})
      members.append(",\"").append(name).append(form).append(R"(":{"type":"string"})");
  for (const char* name :
       {"value", "value_base64", "count", "version", "mod_revision", "create_revision"})
    members.append(",\"").append(name).append("\":").append(comparison);
  return name_schema(
      named, "ConditionBody",
      R"({"type":"object","properties":{)" + members + R"(},"additionalProperties":false})");
}

std::string txn_schema(Schemas& named) {
  const std::string branch = nullable_schema(array_schema(body_as<OperationShape>().schema(named)));
  return name_schema(named, "TransactionBody",
                     R"({"type":"object","properties":{"if":)" +
                         nullable_schema(array_schema(condition_schema(named))) + R"(,"then":)" +
                         branch + R"(,"else":)" + branch + R"(,"fence":)" +
                         nullable_schema(body_as<FenceShape>().schema(named)) +
                         R"(},"additionalProperties":false})");
}

}  // namespace

std::vector<Route> txn_routes() {
  using namespace parameter;
  return {
      {.method = Method::kPost,
       .path = "/v1/txn",
       .id = "txn",
       .summary = "Check conditions and run one of two branches atomically",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = handle_txn,
       .parameters = {kIdempotencyKey, kAfterRevision, kFence},
       .body = {RouteBody::Kind::kJson, txn_schema},
       .answers = {{"The results of the branch that ran.", txn_result_schema}},
       .errors = {Code::kCrossPartition, Code::kDuplicateKey, Code::kNotANumber, Code::kOutOfRange,
                  Code::kLeaseNotFound, Code::kQuotaExceeded, Code::kTxnConflict}},
  };
}

}  // namespace cairn::http
