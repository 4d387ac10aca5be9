// LINEARIZABLE: the search is the simulator's (kv/sim/oracles/history); here is what makes its "no"
// telling.

#include <algorithm>
#include <map>
#include <set>

#include "kv/sim/oracles/history.h"
#include "tools/lab/judge.h"
#include "tools/lab/judge_words.h"

namespace cairn::lab {

namespace {

using Operation = kv::sim::Operation;

/// One key's calls. Of transactions, which change all keys at once, the keys together are one.
std::map<Key, std::vector<const CallRecord*>> by_key(const Record& record) {
  std::map<Key, std::vector<const CallRecord*>> keys;
  for (const CallRecord& call : record.calls) {
    if (call.done() || call.call.writes()) keys[call.call.key].push_back(&call);
  }
  return keys;
}

Operation operation_of(const CallRecord& call) {
  Operation operation;
  operation.kind = call.call.writes() ? Operation::Kind::kPut : Operation::Kind::kGet;
  operation.value = call.value;
  operation.invoked = call.invoked;
  operation.returned = call.returned;
  operation.unknown = !call.done();
  if (!call.done()) operation.value = call.call.value;
  return operation;
}

bool violates(const std::vector<const CallRecord*>& calls) {
  std::vector<Operation> operations;
  for (const CallRecord* call : calls) operations.push_back(operation_of(*call));
  return kv::sim::check_register(std::move(operations)) == kv::sim::Verdict::kViolation;
}

/// The calls without those that `leaves` names, if what is left is still wrong.
template <class Leaves>
void try_without(std::vector<const CallRecord*>& calls, Leaves leaves) {
  std::vector<const CallRecord*> fewer;
  std::copy_if(calls.begin(), calls.end(), std::back_inserter(fewer),
               [&leaves](const CallRecord* call) { return !leaves(*call); });
  if (fewer.size() < calls.size() && violates(fewer)) calls = std::move(fewer);
}

Value value_of(const CallRecord& call) {
  return call.done() ? call.value : call.call.value;
}

/// As few calls as still contradict each other. A value leaves with all who saw it: a read without
/// its write would be wrong for a reason that the run did not have.
std::vector<const CallRecord*> smallest(std::vector<const CallRecord*> calls) {
  std::set<Value> values;
  for (const CallRecord* call : calls) values.insert(value_of(*call));
  for (const Value value : values) {
    try_without(calls, [value](const CallRecord& call) { return value_of(call) == value; });
  }
  const std::vector<const CallRecord*> all = calls;
  for (const CallRecord* one : all) {
    if (one->call.writes()) continue;
    try_without(calls, [one](const CallRecord& call) { return &call == one; });
  }
  std::sort(calls.begin(), calls.end(),
            [](const CallRecord* a, const CallRecord* b) { return a->returned > b->returned; });
  return calls;
}

std::optional<Finding> judge_linearizable(const Record& record) {
  for (auto& [key, calls] : by_key(record)) {
    if (!violates(calls)) continue;
    const std::vector<const CallRecord*> core = smallest(calls);
    const auto read = std::find_if(core.begin(), core.end(),
                                   [](const CallRecord* call) { return !call->call.writes(); });
    const CallRecord& guilty = read == core.end() ? *core.front() : **read;
    Finding finding;
    finding.text = in_words(guilty) + "; no order of the calls explains that beside ";
    finding.guilty.push_back(guilty.call.id);
    std::string comma;
    for (const CallRecord* call : core) {
      if (call == &guilty) continue;
      finding.guilty.push_back(call->call.id);
      finding.text += comma + in_words(*call);
      comma = ", ";
    }
    return finding;
  }
  return std::nullopt;
}

}  // namespace

const Oracle kLinearizable{"LINEARIZABLE",
                           "calls take effect one by one, each between its question and its answer",
                           judge_linearizable};

}  // namespace cairn::lab
