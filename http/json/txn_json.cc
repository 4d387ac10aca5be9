#include "http/json/txn_json.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "http/routing/params.h"
#include "http/text/json_reader.h"
#include "kv/command/requests/description.h"

namespace cairn::http {
namespace {

using Field = kv::Compare::Field;
using Relation = kv::Compare::Relation;
using Scope = kv::Compare::Scope;
using OpKind = kv::TxnOp::Kind;

constexpr std::uint64_t kTxnListLimitMax = 10'000;

template <class T>
using Named = std::pair<std::string_view, T>;

constexpr Named<Scope> kScopes[] = {
    {"key", Scope::kKey}, {"prefix", Scope::kPrefix}, {"start", Scope::kRange}};
constexpr Named<Field> kNumberFields[] = {{"mod_revision", Field::kModRevision},
                                          {"version", Field::kVersion},
                                          {"create_revision", Field::kCreateRevision},
                                          {"count", Field::kCount}};
constexpr Named<Relation> kRelations[] = {
    {"eq", Relation::kEqual},       {"ne", Relation::kNotEqual}, {"lt", Relation::kLess},
    {"le", Relation::kLessOrEqual}, {"gt", Relation::kGreater},  {"ge", Relation::kGreaterOrEqual}};
constexpr Named<OpKind> kOpKinds[] = {
    {"put", OpKind::kPut},    {"delete", OpKind::kRemove}, {"get", OpKind::kGet},
    {"list", OpKind::kList},  {"add", OpKind::kAdd},       {"delete_prefix", OpKind::kRemovePrefix},
    {"claim", OpKind::kClaim}};

template <class T, std::size_t N>
std::optional<T> look_up(const Named<T> (&table)[N], std::string_view name) {
  for (const auto& [known, meaning] : table)
    if (known == name) return meaning;
  return std::nullopt;
}

/// The name of a member that holds bytes, which has the ending "_base64" if they are encoded.
struct BytesName {
  explicit BytesName(std::string_view name)
      : encoded(name.ends_with("_base64")), stem(name.substr(0, name.size() - (encoded ? 7 : 0))) {}
  [[nodiscard]] std::string read(JsonReader& json) const {
    return encoded ? json.base64() : json.string();
  }

  bool encoded;
  std::string_view stem;
};

/// Which of the members that go with only some operations were given.
struct OperationExtras {
  bool value = false, by = false, limit = false, prev = false, lease = false, ttl = false;
  bool start = false, end = false, keep_ttl = false, all = false;
  bool reverse = false, under = false;
};

bool has_range(OpKind kind) {
  return kind == OpKind::kList || kind == OpKind::kClaim;
}

const char* misplaced(const OperationExtras& has, OpKind kind) {
  const bool put = kind == OpKind::kPut;
  if (has.value != put) return put ? "put needs \"value\"" : "\"value\" belongs to put";
  if (has.by != (kind == OpKind::kAdd))
    return has.by ? "\"by\" belongs to add" : "add needs \"by\"";
  const bool claim = kind == OpKind::kClaim, expires = put || claim || kind == OpKind::kAdd;
  if (has.under != claim) return claim ? "claim needs \"under\"" : "\"under\" belongs to claim";
  if (has.limit && !has_range(kind)) return "\"limit\" belongs to list and claim";
  if ((has.start || has.end) && !has_range(kind))
    return "\"start\" and \"end\" belong to list and claim";
  if (has.reverse && kind != OpKind::kList) return "\"reverse\" belongs to list";
  if (has.prev && !put && kind != OpKind::kRemove) return "\"prev\" belongs to put and delete";
  if (has.lease && !expires) return "\"lease\" belongs to put, add and claim";
  if (has.ttl && !expires) return "\"ttl\" belongs to put, add and claim";
  if (has.keep_ttl && !put && kind != OpKind::kAdd) return "\"keep_ttl\" belongs to put and add";
  if (has.all && kind != OpKind::kRemovePrefix) return "\"all\" belongs to delete_prefix";
  if (has.lease && has.ttl) return "\"lease\" and \"ttl\" exclude each other";
  return nullptr;
}

class TxnReader {
 public:
  explicit TxnReader(std::string_view body) : json_(body) {}

  kv::Result<kv::Txn> read(std::size_t operations_max) {
    json_.object([&](std::string_view name) {
      if (name == "if") {
        txn_.conditions.reserve(4);
        json_.array([this] { condition(); }, operations_max);
      } else if (name == "then" || name == "else") {
        auto& branch = name == "then" ? txn_.then : txn_.otherwise;
        branch.reserve(4);
        json_.array([&] { operation(branch.emplace_back()); }, operations_max);
      } else if (name == "fence") {
        fence(txn_.fence.emplace());
      } else {
        json_.unknown(name, "a transaction has if, then, else and fence");
      }
    });
    auto complaint = json_.finish();
    if (!complaint) return std::move(txn_);
    return kv::Error(json_.too_large() ? kv::Errc::kTooLarge : code_, std::move(*complaint));
  }

 private:
  std::string key(const BytesName& name, bool may_be_empty) {
    std::string bytes = name.read(json_);
    if (bytes.empty() && !may_be_empty && !json_.failed()) {
      code_ = kv::Errc::kKeyEmpty;
      json_.complain("the key is empty");
    }
    return bytes;
  }

  // One condition of the JSON becomes one Compare for each thing that it asks.
  void condition() {
    const std::size_t first = txn_.conditions.size();
    std::optional<Scope> scope;
    std::string subject;
    std::optional<std::string> end;
    json_.object(
        [&](std::string_view name) {
          const BytesName bytes(name);
          if (const auto named = look_up(kScopes, bytes.stem)) {
            if (scope) return json_.complain("a condition has only one of key, prefix and start");
            scope = named;
            subject = key(bytes, *named != Scope::kKey);
          } else if (bytes.stem == "end" && !end) {
            end = bytes.read(json_);
          } else {
            question(name);
          }
        },
        JsonReader::Null::kIsRefused);
    if (!scope) return json_.complain("the condition has neither \"key\" nor \"prefix\"");
    if (end && scope != Scope::kRange) return json_.complain("\"end\" belongs to \"start\"");
    if (txn_.conditions.size() == first)
      return json_.complain(
          "the condition is empty: add exists, value, version, mod_revision or create_revision");
    for (std::size_t i = first; i < txn_.conditions.size(); ++i) {
      kv::Compare& compare = txn_.conditions[i];
      compare.scope = *scope;
      if (i + 1 < txn_.conditions.size()) compare.key = subject;
      if (end) compare.end = *end;
    }
    txn_.conditions.back().key = std::move(subject);
  }

  void question(std::string_view name) {
    const BytesName bytes(name);
    if (name == "exists") {
      const Relation relation = json_.boolean() ? Relation::kGreater : Relation::kEqual;
      txn_.conditions.push_back({.field = Field::kCount, .relation = relation});
    } else if (bytes.stem == "value") {
      comparisons(Field::kValue, [&](kv::Compare& compare) { value_operand(bytes, compare); });
    } else if (const auto field = look_up(kNumberFields, name)) {
      comparisons(*field, [this](kv::Compare& compare) { compare.number = json_.number(); });
    } else {
      json_.unknown(name,
                    "a condition has key or prefix, and exists, value, version, mod_revision or "
                    "create_revision");
    }
  }

  // A JSON number compares numbers, and a string compares bytes.
  void value_operand(const BytesName& name, kv::Compare& compare) {
    if (name.encoded || !json_.at_number()) {
      compare.value = name.read(json_);
      return;
    }
    compare.field = Field::kValueAsNumber;
    compare.number = static_cast<std::uint64_t>(json_.signed_number());
  }

  // Reads an operand, which asks for equality, or an object such as {"ge":1,"lt":5}.
  template <class ReadOperand>
  void comparisons(Field field, ReadOperand read_operand) {
    const auto add = [&](Relation relation) {
      txn_.conditions.push_back({.field = field, .relation = relation});
      read_operand(txn_.conditions.back());
    };
    if (!json_.at('{')) return add(Relation::kEqual);
    const std::size_t before = txn_.conditions.size();
    json_.object(
        [&](std::string_view name) {
          if (const auto relation = look_up(kRelations, name)) return add(*relation);
          json_.unknown(name, "a comparison has eq, ne, lt, le, gt or ge");
        },
        JsonReader::Null::kIsRefused);
    if (txn_.conditions.size() == before)
      json_.complain("the comparison is empty: add eq, ne, lt, le, gt or ge");
  }

  void operation(kv::TxnOp& op) {
    bool named = false;
    OperationExtras has;
    json_.object([&](std::string_view name) {
      const BytesName bytes(name);
      const auto kind = look_up(kOpKinds, bytes.stem);
      if (!kind) return extra(name, op, has);
      if (std::exchange(named, true))
        return json_.complain("this is a second operation: give each an object of its own");
      op.kind = *kind;
      op.key = key(bytes, has_range(op.kind) || op.kind == OpKind::kRemovePrefix);
    });
    if (!named)
      return json_.complain("expected one of put, delete, get, list, add, delete_prefix and claim");
    if (op.kind == OpKind::kClaim && !has.limit) op.limit = kv::ClaimOptions().limit;
    if (const char* fault = misplaced(has, op.kind)) json_.complain(fault);
    if (op.kind == OpKind::kRemovePrefix && op.key.empty() && !has.all)
      json_.complain(R"(the prefix is empty: add "all":true if you mean all keys)");
  }

  void extra(std::string_view name, kv::TxnOp& op, OperationExtras& has) {
    if (const BytesName bytes(name); bytes.stem == "value") {
      if (std::exchange(has.value, true)) return json_.complain("the value comes twice");
      op.value = bytes.read(json_);
    } else if (bytes.stem == "start" || bytes.stem == "end") {
      const bool is_start = bytes.stem == "start";
      if (std::exchange(is_start ? has.start : has.end, true))
        return json_.complain("this end of the range is given twice");
      (is_start ? op.start : op.end) = bytes.read(json_);
    } else if (bytes.stem == "under") {
      if (std::exchange(has.under, true)) return json_.complain("\"under\" comes twice");
      op.under = bytes.read(json_);
    } else if (name == "reverse") {
      has.reverse = true;
      op.reverse = json_.boolean();
    } else if (name == "by") {
      has.by = true;
      op.by = json_.signed_number();
    } else if (name == "limit") {
      has.limit = true;
      const std::uint64_t limit = json_.number();
      if (limit == 0 || limit > kTxnListLimitMax) json_.complain("expected 1 to 10000");
      op.limit = static_cast<std::uint32_t>(limit);
    } else if (name == "all") {
      has.all = json_.boolean();
    } else if (name == "prev") {
      has.prev = true;
      op.return_previous = json_.boolean();
    } else if (name == "lease") {
      has.lease = true;
      op.lease = json_.number();
      if (op.lease == 0) json_.complain("expected the id of a lease");
    } else if (name == "ttl") {
      has.ttl = true;
      op.ttl = read_ttl(json_);
    } else if (name == "keep_ttl") {
      has.keep_ttl = true;
      op.keep_ttl = json_.boolean();
    } else {
      json_.unknown(name,
                    "an operation is put (with value, lease, ttl, keep_ttl, prev), delete (with "
                    "prev), get, list (with limit, start, end, reverse), add (with by, lease, ttl, "
                    "keep_ttl), delete_prefix (with all) or claim (with under, limit, lease, ttl, "
                    "start, end)");
    }
  }

  void fence(kv::Fence& out) {
    BodyReader::object<FenceShape>(json_, out);
    if (out.name.empty() || !is_revision(out.token))
      json_.complain("expected the \"name\" of a lock and the \"token\" of its grant");
  }

  JsonReader json_;
  kv::Txn txn_;
  kv::Errc code_ = kv::Errc::kBadRequest;  // of the complaint
};

std::vector<std::size_t> asking_for_previous(const std::vector<kv::TxnOp>& branch) {
  std::vector<std::size_t> positions;
  for (std::size_t i = 0; i < branch.size(); ++i)
    if (branch[i].return_previous) positions.push_back(i);
  return positions;
}

/// What the result of one operation shows, which depends on its kind.
struct ShownOperation {
  static inline const kv::TxnOpResult kExample{};  // for the schema
  const kv::TxnOpResult* result = &kExample;
  kv::Revision revision = 0;
  bool with_previous = false;
};

struct ShownTxn {
  bool succeeded = false;
  kv::Revision revision = 0;
  std::vector<ShownOperation> results{};
};

struct TxnResultShape : kv::FieldListOf<ShownTxn> {
  static constexpr std::string_view kName = "TransactionResult";
  static void list(auto& f, auto& x) {
    f.json("succeeded", x.succeeded);
    f.json("revision", x.revision);
    f.json("results", x.results);
  }
};

}  // namespace
}  // namespace cairn::http

template <>
struct cairn::kv::FieldList<cairn::http::ShownOperation> : FieldListOf<http::ShownOperation> {
  static constexpr std::string_view kName = "OperationResult";
  static void list(auto& f, auto& x) {
    using Kind = TxnOp::Kind;
    using style::only_if;
    const TxnOpResult& r = *x.result;
    f.json("revision", x.revision, only_if(r.kind == Kind::kPut));
    f.json("value", r.kind == Kind::kAdd ? std::to_string(r.number) : "",
           only_if(r.kind == Kind::kAdd));
    f.json("version", r.version,
           style::kQuoted | only_if(r.kind == Kind::kPut || r.kind == Kind::kAdd));
    f.json("created", r.created, only_if(r.kind == Kind::kPut));
    f.json("deleted", r.deleted, only_if(r.kind == Kind::kRemove || r.kind == Kind::kRemovePrefix));
    f.json("item", r.item, only_if(r.kind == Kind::kGet));
    f.json("items", r.items, only_if(http::has_range(r.kind)));
    f.json("more", r.more, only_if(r.kind == Kind::kList));
    f.json("next", r.next.value_or(""), style::kBytes | only_if(r.next.has_value()));
    f.json("prev", r.item, only_if(x.with_previous));
  }
};

namespace cairn::http {

kv::Result<kv::Txn> read_txn(std::string_view body, std::size_t operations_max) {
  return TxnReader(body).read(operations_max);
}

PreviousAsked::PreviousAsked(const kv::Txn& txn)
    : then(asking_for_previous(txn.then)), otherwise(asking_for_previous(txn.otherwise)) {}

std::string render_txn(const kv::TxnResult& result, const PreviousAsked& asked) {
  const std::vector<std::size_t>& with_previous = result.succeeded ? asked.then : asked.otherwise;
  ShownTxn shown{result.succeeded, result.revision};
  shown.results.reserve(result.results.size());
  for (const kv::TxnOpResult& one : result.results)
    shown.results.push_back(
        {&one, result.revision, std::ranges::binary_search(with_previous, shown.results.size())});
  return json_as<TxnResultShape>(shown);
}

std::string txn_result_schema(Schemas& named) {
  return schema_as<TxnResultShape>(named);
}

}  // namespace cairn::http
