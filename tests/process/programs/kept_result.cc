// usage: kept_result ENDPOINT
// Commits a transaction whose idempotency key keeps its result, which HTTP cannot ask for.
// old_release.py links it with the libraries of a release to make a golden directory, so it uses
// only the interface of 4f4d1fe0.
#include <cairn/kv/client.h>

int main(int argc, char** argv) {
  using cairn::kv::TxnOp;
  if (argc != 2) return 2;
  auto client = cairn::kv::Client::connect({argv[1]}).value();
  const auto answer = client.txn({.then = {TxnOp::list("large/", 10, {"large/b", "large/d"})},
                                  .idempotency_key = "listing",
                                  .result = "its result"});
  return answer.value().succeeded ? 0 : 1;
}
