// transact(), try_transact() and update(), and what their functions call.
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/key_value.h"
#include "kv/key_value/transaction_run.h"

namespace cairn::kv {
namespace calls {

/// An update as a transaction function, which remembers the value of its latest run.
struct Updater {
  std::string key;
  UpdateFunction function;
  std::optional<std::string> value{};

  static TransactFunction function_of(const std::shared_ptr<Updater>& self) {
    if (!self->function) return nullptr;
    return [self](Transaction& t) {
      const std::optional<Item> was = t.get(self->key);
      const auto& next = self->value = self->function(was ? &*was : nullptr);
      if (!next) return;
      // Only a key that expires gets `keep_ttl`, so that all other updates work below its level.
      t.put(self->key, *next, {.keep_ttl = was && (was->lease != 0 || was->ttl.count() != 0)});
    };
  }

  Result<UpdateResult> result_of(Result<Concluded> concluded) {
    if (!concluded) return concluded.error();
    const TransactResult& result = concluded->result;
    if (result.replayed) value.reset();
    if (auto& written = concluded->read_back) value = std::move(written->value);
    return UpdateResult{std::move(value), result.revision, result.attempts, result.replayed};
  }
};

}  // namespace calls

using calls::Concluded;
using calls::Updater;
using detail::TransactKind;

// --- what the function calls -------------------------------------------------------------------

std::optional<Item> Transaction::get(StringViewArg key) {
  return run_.look_up([key](const calls::Attempt& attempt) { return attempt.get(key); });
}

std::vector<std::optional<Item>> Transaction::get_many(const std::vector<std::string>& keys) {
  return run_.look_up([&keys](const calls::Attempt& attempt) { return attempt.get_many(keys); });
}

std::int64_t Transaction::number(StringViewArg key) {
  const Result<std::int64_t> held = calls::number_of(get(key));
  if (!held) run_.fail(held.error());
  return *held;
}

std::vector<Item> Transaction::list(StringViewArg prefix, std::optional<std::uint32_t> limit,
                                    const KeyBounds& bounds) {
  return run_.look_up(
      [&](const calls::Attempt& attempt) { return attempt.list(prefix, limit, bounds); });
}

Transaction& Transaction::put(StringViewArg key, StringViewArg value, Lifetime lifetime) {
  TxnOp operation = TxnOp::put(std::string(key), std::string(value));
  operation.lease = lifetime.lease;
  operation.ttl = lifetime.ttl;
  operation.keep_ttl = lifetime.keep_ttl;
  run_.write(std::move(operation));
  return *this;
}

namespace {

template <class Floating>
std::string fixed_decimal(Transaction::Run& run, Floating number) {
  if (!std::isfinite(number)) run.fail(Error(Errc::kNotANumber, "put takes only finite numbers"));
  using Limits = std::numeric_limits<Floating>;
  // Room for the longest text, that of the smallest numbers: a sign, "0.", zeros and digits.
  std::array<char, 8 - Limits::min_exponent10 + 2 * Limits::max_digits10> text{};
  char* const end =
      std::to_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed).ptr;
  return {text.data(), end};
}

}  // namespace

std::string Transaction::decimal(float number) {
  return fixed_decimal(run_, number);
}

std::string Transaction::decimal(double number) {
  return fixed_decimal(run_, number);
}

std::string Transaction::decimal(long double number) {
  return fixed_decimal(run_, number);
}

std::int64_t Transaction::exactly(long double number) {
  if (std::trunc(number) != number)
    run_.fail(Error(Errc::kNotANumber, "add takes only whole numbers: count in a smaller unit"));
  if (number < -0x1p63L || number >= 0x1p63L)
    run_.fail(Error(Errc::kOutOfRange, "add takes only numbers that fit a signed 64-bit integer"));
  return static_cast<std::int64_t>(number);
}

Transaction& Transaction::remove(StringViewArg key) {
  run_.write(TxnOp::remove(std::string(key)));
  return *this;
}

Transaction& Transaction::add(StringViewArg key, std::int64_t by) {
  return add(key, by, Lifetime());
}

Transaction& Transaction::add(StringViewArg key, std::int64_t by, Lifetime lifetime) {
  TxnOp operation = TxnOp::add(std::string(key), by, lifetime.ttl);
  operation.lease = lifetime.lease;
  operation.keep_ttl = lifetime.keep_ttl;
  run_.write(std::move(operation));
  return *this;
}

Transaction& Transaction::result(StringViewArg bytes) {
  run_.set_result(bytes);
  return *this;
}

void Transaction::abort() {
  run_.abort();
}

// --- the calls ---------------------------------------------------------------------------------

namespace {

Result<TransactResult> transact_result(const Result<Concluded>& concluded) {
  if (!concluded) return concluded.error();
  return concluded->result;
}

}  // namespace

Result<TransactResult> KeyValue::run_transaction(TransactKind kind,
                                                 const TransactFunction& function,
                                                 TransactOptions options) {
  return transact_result(
      std::make_shared<Transaction::Run>(calls::inner_of(*this), kind, std::move(options))
          ->run(function));
}

void KeyValue::start_transaction(TransactKind kind, TransactFunction function,
                                 TransactOptions options, Callback<TransactResult> done) {
  std::make_shared<Transaction::Run>(*this, kind, std::move(options))
      ->start(std::move(function),
              [done = calls::or_dropped(std::move(done))](const Result<Concluded>& concluded) {
                done(transact_result(concluded));
              });
}

StrictResult<TransactResult> KeyValue::transact(const TransactFunction& function,
                                                TransactOptions options) {
  return run_transaction(TransactKind::kTransact, function, std::move(options));
}

void KeyValue::async_transact(TransactFunction function, TransactOptions options,
                              Callback<TransactResult> done) {
  start_transaction(TransactKind::kTransact, std::move(function), std::move(options),
                    std::move(done));
}

Result<UpdateResult> KeyValue::update(StringViewArg key, const UpdateFunction& function,
                                      TransactOptions options) {
  const auto updater = std::make_shared<Updater>(Updater{std::string(key), function});
  const auto run = std::make_shared<Transaction::Run>(
      calls::inner_of(*this), TransactKind::kTransact, std::move(options), updater->key);
  return updater->result_of(run->run(Updater::function_of(updater)));
}

void KeyValue::async_update(StringArg key, UpdateFunction function, TransactOptions options,
                            Callback<UpdateResult> done) {
  const auto updater = std::make_shared<Updater>(Updater{std::move(key), std::move(function)});
  std::make_shared<Transaction::Run>(*this, TransactKind::kTransact, std::move(options),
                                     updater->key)
      ->start(Updater::function_of(updater),
              [updater, done = calls::or_dropped(std::move(done))](Result<Concluded> concluded) {
                done(updater->result_of(std::move(concluded)));
              });
}

}  // namespace cairn::kv
