// The descriptions of requests, and the two wire forms that come from them.
#include <gtest/gtest.h>

#include <boost/pfr/tuple_size.hpp>
#include <chrono>
#include <cstddef>
#include <string>
#include <typeinfo>
#include <variant>

#include "kv/command/requests/codec.h"
#include "kv/command/requests/requests.h"
#include "kv/command/requests/wire.h"

namespace cairn::kv {

/// A struct as two builds know it.
struct EarlierTerms {
  std::string name{};
  std::uint32_t limit = 100;
};
struct LaterTerms {
  std::string name{};
  std::vector<Fence> fences{};
  std::uint32_t limit = 100;
  std::int64_t trace = 0;
  std::optional<Fence> holder{};
};
template <>
struct FieldList<EarlierTerms> : FieldListOf<EarlierTerms> {
  static void list(auto& f, auto& x) {
    f(1, x.name);
    f(3, x.limit);
  }
};
template <>
struct FieldList<LaterTerms> : FieldListOf<LaterTerms> {
  static void list(auto& f, auto& x) {
    f(1, x.name);
    f(2, x.fences);
    f(3, x.limit);
    f(40, "trace", x.trace, style::kHint);
    f(41, "holder", x.holder, style::kCritical);
  }
};

namespace {

using namespace std::string_literals;

// --- a description that lacks anything does not compile ----------------------------------------

// A private name hides the trait, as if it had been forgotten.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define CAIRN_EXPECT_NEEDED(trait)                    \
  class Without_##trait : public RequestTraits<Txn> { \
    struct trait;                                     \
  };                                                  \
  static_assert(!DescribesRequest<Without_##trait, Txn>)

struct WithEveryTrait : RequestTraits<Txn> {};
static_assert(DescribesRequest<WithEveryTrait, Txn> && Described<Txn>);
CAIRN_EXPECT_NEEDED(kName);
CAIRN_EXPECT_NEEDED(kSubject);
CAIRN_EXPECT_NEEDED(kJobTimeout);
CAIRN_EXPECT_NEEDED(effect);
CAIRN_EXPECT_NEEDED(routing_key);
CAIRN_EXPECT_NEEDED(lane);
CAIRN_EXPECT_NEEDED(wait);
CAIRN_EXPECT_NEEDED(policy_check);
CAIRN_EXPECT_NEEDED(needs);
CAIRN_EXPECT_NEEDED(bytes);
CAIRN_EXPECT_NEEDED(reply_bytes);
CAIRN_EXPECT_NEEDED(audit);
#undef CAIRN_EXPECT_NEEDED
// NOLINTEND(bugprone-macro-parentheses)

struct Undescribed {
  using Reply = Usage;
};
static_assert(!Described<Undescribed>);

/// Sets every field that travels, and checks the lists on its way.
struct Filler {
  unsigned listed = 0, last = 0;

  template <class T>
  void operator()(unsigned number, T& field) {
    EXPECT_GT(number, std::exchange(last, number));
    ++listed;
    fill(field);
  }
  template <class T>
  void operator()(unsigned number, std::string_view /*name*/, T& field, FieldStyle /*how*/ = {}) {
    (*this)(number, field);
  }
  void json(std::string_view /*name*/, const auto& /*value*/, FieldStyle /*how*/ = {}) {}

  template <class T>
  static void fill(T& value) {
    if constexpr (std::same_as<T, Timeout>) {
      value = std::chrono::seconds{-1};
    } else if constexpr (std::same_as<T, ListLimit>) {
      value = 7;
    } else if constexpr (std::is_enum_v<T>) {
      value = kLastEnumerator<T>;
    } else if constexpr (wire_form::Number<T>) {
      value = static_cast<T>(-7);
    } else if constexpr (wire_form::Text<T>) {
      value = "text";
    } else if constexpr (std::same_as<T, TimingPtr>) {
      Timing timing;
      fill(timing);
      value = std::make_shared<const Timing>(timing);
    } else if constexpr (wire_form::Optional<T>) {
      fill(value.emplace());
    } else if constexpr (wire_form::List<T>) {
      static bool inside = false;  // A struct may hold a list of its own type.
      if (!std::exchange(inside, true)) {
        fill(value.emplace_back());
        inside = false;
      }
      value.emplace_back();
    } else {
      Filler inner;
      FieldList<T>::list(inner, value);
      if constexpr (std::is_aggregate_v<T>) {
        EXPECT_EQ(inner.listed + FieldList<T>::kLocalMembers, boost::pfr::tuple_size_v<T>)
            << "the FieldList of " << typeid(T).name() << " lacks a member";
      }
    }
  }
};

template <class... Kinds>
std::vector<std::variant<Kinds...>> filled(const std::variant<Kinds...>& /*any*/) {
  std::vector<std::variant<Kinds...>> all;
  (Filler::fill(std::get<Kinds>(all.emplace_back(std::in_place_type<Kinds>))), ...);
  return all;
}

TEST(RequestCodec, EveryMemberOfEveryKind_IsListed_AndArrives) {
  for (const Request& request : filled(Request())) {
    const std::string bytes = encode_tagged(request);
    EXPECT_EQ(encode_tagged(request_from(bytes).value()), bytes) << name_of(request);
  }
  for (const Reply& reply : filled(Reply())) {
    const std::string bytes = encode_tagged(reply);
    EXPECT_EQ(encode_tagged(reply_from(bytes).value()), bytes) << reply.index();
  }
}

TEST(RequestCodec, Transaction_ArrivesAsItLeft) {
  const Request sent = Txn{.conditions = {Compare::value_is("a", "x")},
                           .then = {TxnOp::add("n", INT64_MIN)},
                           .otherwise = {TxnOp::list("p/", 0)},
                           .timeout = std::chrono::seconds{-1},
                           .fence = Fence{}};
  const Txn txn = std::get<Txn>(request_from(encode_tagged(sent)).value());
  EXPECT_EQ(txn.conditions.at(0).field, Compare::Field::kValue);
  EXPECT_EQ(txn.then.at(0).by, INT64_MIN);
  EXPECT_EQ(txn.otherwise.at(0).limit, 0u);  // and not the default of its struct
  EXPECT_TRUE(txn.timeout.over());
  EXPECT_TRUE(txn.fence);
}

TEST(RequestCodec, Bytes_NeverChange) {
  const Request usage = UsageRequest{.prefix = "p", .limit = 300, .explain = true};
  EXPECT_EQ(encode_tagged(usage), "\x7f\2\x09\1p\x10\xac\2\x20\1\0"s);
  EXPECT_EQ(encode_tagged(Reply(Lease{.id = 5, .keys = {"k"}})), "\x7f\3\x0c\5\x27\5\1k\0"s);
}

TEST(RequestCodec, RequestOfAnEarlierRelease_IsRefusedWithTheUpgradeStep) {
  const Error error = request_from("\2\1\0\0\0p\x2c\1\0\0\0\0\0\0\0\0\0\0\1"s).error();
  EXPECT_EQ(error.code, Errc::kUpgradePending);
  EXPECT_TRUE(error.detail.ends_with("stop all nodes for the upgrade, or roll to 0.10.0 first"));
}

/// Returns what the earlier build reads, or what it refuses.
std::string as_read_earlier(const LaterTerms& terms, bool is_reply) {
  wire_form::Writer writer(is_reply);
  writer.write(terms);
  const std::string bytes = writer.finish();
  wire_form::Reader reader(bytes, 1024);
  EarlierTerms read;
  reader.read(read);
  return reader.done() ? read.name + std::to_string(read.limit) : reader.unknown();
}

TEST(RequestCodec, NewField_IsRefusedByAnEarlierReader_UnlessItIsUnsetOrHarmless) {
  const std::vector<Fence> fences{{"a", 1}, {}};
  EXPECT_EQ(as_read_earlier({.name = "n", .limit = 7}, false), "n7");
  EXPECT_EQ(as_read_earlier({.name = "n", .limit = 7, .trace = -5}, false), "n7");
  EXPECT_EQ(as_read_earlier({.name = "n", .fences = fences}, false), "field 2");
  EXPECT_EQ(as_read_earlier({.name = "n", .fences = fences, .limit = 7}, true), "n7");
  EXPECT_EQ(as_read_earlier({.name = "n", .holder = Fence{}}, true), "field 41");
}

TEST(RequestCodec, WhatANewerBuildSends_IsNamed) {
  const auto refusal = [](const std::string& bytes) {
    const Error error = request_from(bytes).error();
    return error.code == Errc::kUpgradePending ? error.detail : name(error.code);
  };
  EXPECT_EQ(refusal("\x7f\2\x48\1\0"s), "the request has the unknown field 9: upgrade the node");
  EXPECT_EQ(refusal("\x7f\x63\0"s), "the request has the unknown kind 99: upgrade the node");
  EXPECT_EQ(refusal("\x7f\3\x08\x09\0"s),
            "the request has the unknown enumerator 9: upgrade the node");
  EXPECT_EQ(refusal("\x7f\2\x10\1\x10\1\0"s), "bad_request");              // a field twice
  EXPECT_EQ(refusal("\x7f\2\x11\0\0"s), "bad_request");                    // a text for a number
  EXPECT_EQ(refusal("\x7f\2\x10\x80\x80\x80\x80\x10\0"s), "bad_request");  // beyond 32 bits
  EXPECT_EQ(refusal("\x7f\2"s + std::string(100'000, '\x4e')), "bad_request");  // deep nesting
}

TEST(RequestCodec, EmptyElements_TakeNoMemoryOutOfProportion) {
  const auto txn_of = [](std::size_t operations) {
    const TxnOp empty{.kind = TxnOp::Kind::kPut, .limit = 0};
    return encode_tagged(Request(Txn{.then = std::vector(operations, empty)}));
  };
  EXPECT_TRUE(request_from(txn_of(65'536)));
  EXPECT_FALSE(request_from(txn_of(200'000)));
}

TEST(RequestCodec, Bytes_Cut_AreRefused) {
  for (const Request& request : filled(Request())) {
    const std::string bytes = encode_tagged(request);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(request_from(bytes.substr(0, size))) << name_of(request) << size;
    EXPECT_FALSE(request_from(bytes + '\0'));
  }
}

}  // namespace
}  // namespace cairn::kv
