// An operation as a call of the library: a store in this process and a client of the native door
// have the same verbs.
#pragma once

#include <string>
#include <utility>

#include "cairn/kv/store.h"
#include "tools/bench/drivers/driver.h"
#include "tools/bench/workloads/keys.h"
#include "tools/bench/workloads/survey.h"
#include "tools/bench/workloads/values.h"

namespace cairn::tools::bench {

inline Outcome failed_outcome(const kv::Error& error) {
  return {.result = Outcome::Result::kError,
          .code = kv::name(error.code),
          .undone = error.committed == kv::Committed::kNo,
          .detail = error.detail};
}

inline kv::ReadOptions read_options(const Work& work, const Operation& operation) {
  kv::ReadOptions options;
  if (operation.linearizable) return options;
  const Consistency consistency = work.consistency;
  if (consistency == Consistency::kCausal) options.consistency = kv::Consistency::kCausal;
  if (consistency == Consistency::kBounded) {
    options.consistency = kv::Consistency::kBounded;
    options.max_age = work.max_age;
  }
  if (consistency == Consistency::kLease) options.consistency = kv::Consistency::kLease;
  if (consistency == Consistency::kEventual) options.consistency = kv::Consistency::kEventual;
  return options;
}

template <class Library>
void library_put(Library& library, std::string key, std::string value, bool keyed,
                 CallTarget::Done done) {
  kv::WriteOptions options;
  if (keyed) options.idempotency_key = fresh_idempotency_key();
  library.async_put(std::move(key), std::move(value), std::move(options),
                    [done = std::move(done)](const kv::Result<kv::PutResult>& result) {
                      done(result.has_error() ? failed_outcome(result.error()) : Outcome{});
                    });
}

template <class Library>
void library_get(Library& library, std::string key, kv::ReadOptions options,
                 CallTarget::Done done) {
  library.async_get(std::move(key), options,
                    [done = std::move(done)](const kv::Result<kv::ReadResult>& result) {
                      Outcome outcome;
                      if (result.has_error()) {
                        outcome = failed_outcome(result.error());
                      } else if (!result->item) {
                        outcome.result = Outcome::Result::kAbsent;
                      } else {
                        outcome.stamp = read_stamp(result->item->value);
                      }
                      done(std::move(outcome));
                    });
}

template <class Library>
void library_scan(Library& library, const Work& work, std::string key, std::uint64_t length,
                  kv::ReadOptions read, CallTarget::Done done) {
  kv::ScanOptions options;
  options.start = std::move(key);
  options.end = end_of_keys(work);
  options.limit = static_cast<std::uint32_t>(length);
  options.read = read;
  library.async_scan(std::move(options),
                     [done = std::move(done)](const kv::Result<kv::ScanResult>& result) {
                       Outcome outcome;
                       if (result.has_error()) {
                         outcome = failed_outcome(result.error());
                       } else {
                         outcome.items = result->items.size();
                       }
                       done(std::move(outcome));
                     });
}

template <class Library>
void library_survey(Library& library, Survey& survey, CallTarget::Done done) {
  library.async_scan(
      kv::ScanOptions{.start = survey.start(), .end = survey.end(), .limit = survey.limit()},
      [&survey, done = std::move(done)](const kv::Result<kv::ScanResult>& result) {
        if (result.has_error()) return done(failed_outcome(result.error()));
        if (result->filtered) return done(partly_hidden_page());
        for (const kv::Item& item : result->items) survey.see(item.key, item.value);
        done(Outcome{});
      });
}

inline kv::Txn declared(const Transaction& txn) {
  kv::Txn out;
  out.then.reserve(txn.parts.size());
  if (txn.shape == Transaction::Shape::kGuarded) out.conditions.reserve(txn.parts.size());
  for (const Transaction::Part& part : txn.parts) {
    if (part.writes()) out.then.push_back(kv::TxnOp::put(part.key, value_of(part)));
    if (txn.shape == Transaction::Shape::kRead) out.then.push_back(kv::TxnOp::get(part.key));
    if (txn.shape != Transaction::Shape::kGuarded) continue;
    out.conditions.push_back(kv::Compare::revision_is(part.key, part.before.revision));
    if (txn.reads_on_conflict) out.otherwise.push_back(kv::TxnOp::get(part.key));
  }
  return out;
}

inline kv::Txn finish_of(const Work& work, const ValuePool& values, const Operation& finish) {
  const std::string job = key_of(work, finish.key), claim = claim_key_of(work, finish.key);
  return {.conditions = {{.key = claim,
                          .field = kv::Compare::Field::kCreateRevision,
                          .number = finish.receipt},
                         kv::Compare::revision_is(job, finish.job_revision)},
          .then = {kv::TxnOp::remove(job), kv::TxnOp::remove(claim),
                   kv::TxnOp::put(key_of(work, finish.key + work.keys), values.at(finish.value))}};
}

inline Outcome txn_outcome(const Work& work, const kv::Result<kv::TxnResult>& result) {
  if (result.has_error()) return failed_outcome(result.error());
  Outcome outcome{.revision = result->revision};
  if (!result->succeeded) outcome.result = Outcome::Result::kConflict;
  for (const kv::TxnOpResult& one : result->results) {
    if (one.kind == kv::TxnOp::Kind::kGet)
      outcome.seen.push_back(one.item ? Seen{one.item->mod_revision, one.item->value} : Seen{});
    for (const kv::Item& job : one.items) {
      outcome.job = number_of_key(job.key, work.prefix);
      outcome.job_revision = job.mod_revision;
    }
  }
  return outcome;
}

template <class Library>
void library_call(Library& library, const Work& work, const ValuePool& values,
                  const Operation& operation, CallTarget::Done done) {
  std::string key = operation.txn ? std::string() : key_of(work, operation.key);
  const auto send = [&](kv::Txn txn) {
    library.async_txn(std::move(txn),
                      [&work, done = std::move(done)](const kv::Result<kv::TxnResult>& result) {
                        done(txn_outcome(work, result));
                      });
  };
  switch (operation.action) {
    case Operation::Action::kTxn:
      return send(declared(*operation.txn));
    case Operation::Action::kClaim:
      return send(
          {.then = {kv::TxnOp::claim(work.prefix, work.claims, {.ttl = work.claim_ttl()})}});
    case Operation::Action::kFinish:
      return send(finish_of(work, values, operation));
    case Operation::Action::kPut: {
      std::string value;
      values.append(value, operation);
      return library_put(library, std::move(key), std::move(value), operation.keyed,
                         std::move(done));
    }
    case Operation::Action::kRemove:
      return library.async_remove(
          std::move(key), {}, [done = std::move(done)](const kv::Result<kv::RemoveResult>& result) {
            done(result ? Outcome{} : failed_outcome(result.error()));
          });
    case Operation::Action::kGet:
      return library_get(library, std::move(key), read_options(work, operation), std::move(done));
    case Operation::Action::kScan:
      if (operation.survey != nullptr)
        return library_survey(library, *operation.survey, std::move(done));
      return library_scan(library, work, std::move(key), operation.length,
                          read_options(work, operation), std::move(done));
  }
}

}  // namespace cairn::tools::bench
