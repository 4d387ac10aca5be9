// Random transactions over a few keys with common prefixes, and a text form for comparing results.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/builders.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv::test {

inline Command command_of(Txn txn) {
  return txn_command(txn);
}

inline std::string describe(const Item& item) {
  return item.key + "=" + item.value + " c" + std::to_string(item.create_revision) + " m" +
         std::to_string(item.mod_revision) + " v" + std::to_string(item.version);
}

/// Leaves out the transaction's revision.
inline std::string describe(const Result<TxnResult>& result) {
  if (!result)
    return std::string(name(result.error().code)) + " at " +
           result.error().detail.substr(0, result.error().detail.find(':'));
  std::string text = result->succeeded ? "then" : "else";
  for (const TxnOpResult& one : result->results) {
    text += "\n" + std::to_string(static_cast<int>(one.kind)) + " v" + std::to_string(one.version) +
            (one.created ? " created" : "") + " d" + std::to_string(one.deleted) + " n" +
            std::to_string(one.number) + (one.more ? " more" : "");
    if (one.item) text += " " + describe(*one.item);
    for (const Item& item : one.items) text += " [" + describe(item) + "]";
  }
  return text;
}

/// Compares every pair, which the gate does not.
inline bool writes_a_key_twice(const std::vector<TxnOp>& branch) {
  for (const TxnOp& a : branch) {
    for (const TxnOp& b : branch) {
      if (&a == &b || only_reads(a) || only_reads(b)) continue;
      if (has_prefix(a) ? b.key.starts_with(a.key) : a.key == b.key) return true;
    }
  }
  return false;
}

class RandomTxns {
 public:
  explicit RandomTxns(std::uint64_t seed) : random_(seed) {}

  std::uint64_t below(std::uint64_t n) { return random_() % n; }

  /// Revisions in conditions lie a little below `newest`. It writes no key twice.
  Txn txn(Revision newest) {
    Txn made;
    for (auto n = below(3); n > 0; --n) made.conditions.push_back(condition(newest));
    for (std::vector<TxnOp>* branch : {&made.then, &made.otherwise}) {
      for (auto n = below(7); n > 0; --n) {
        branch->push_back(operation());
        if (writes_a_key_twice(*branch)) branch->pop_back();
      }
    }
    return made;
  }

  TxnOp operation() {
    const std::uint64_t choice = below(20);
    if (choice == 0) return TxnOp::remove_prefix(letters(below(8) == 0 ? 0 : 1));
    if (choice < 5) {
      const auto limit = static_cast<std::uint32_t>(1 + below(30));
      const std::string prefix = letters(0);
      return TxnOp::list(prefix.substr(0, below(3)), limit, {.reverse = limit % 2 == 0});
    }
    if (choice < 8) return TxnOp::get(letters(1));
    if (choice < 10) {
      const std::int64_t by = below(8) == 0 ? INT64_MAX : static_cast<std::int64_t>(below(9)) - 4;
      return TxnOp::add(letters(1), by);
    }
    TxnOp op = TxnOp::remove(letters(1));
    if (choice >= 12) op = TxnOp::put(op.key, value());
    op.return_previous = below(4) == 0;
    return op;
  }

 private:
  std::string letters(std::size_t least) {
    std::string text(least + below(4 - least), 'a');
    for (char& c : text) c = "ab\xff"[below(3)];
    return text;
  }
  std::string value() { return below(8) == 0 ? "text" : std::to_string(below(3)); }

  Compare condition(Revision newest) {
    Compare made;
    made.scope = static_cast<Compare::Scope>(below(2) == 0 ? 0 : below(3));
    made.key = letters(made.scope == Compare::Scope::kKey ? 1 : 0);
    if (made.scope == Compare::Scope::kRange) made.end = letters(0);
    made.field = static_cast<Compare::Field>(below(6));
    made.relation = static_cast<Compare::Relation>(below(6));
    if (made.field == Compare::Field::kValue)
      made.value = value();
    else if (made.field == Compare::Field::kValueAsNumber)
      made.number = below(5) - 2;  // wraps to a negative number
    else
      made.number = made.field >= Compare::Field::kModRevision ? newest - below(20) : below(4);
    return made;
  }

  std::mt19937_64 random_;
};

}  // namespace cairn::kv::test
