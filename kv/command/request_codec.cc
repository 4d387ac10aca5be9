#include "kv/command/request_codec.h"

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/bytes.h"
#include "kv/command/command.h"
#include "kv/command/lifetime_word.h"

namespace cairn::kv {
namespace {

/// Returns references to the fields of `v` that travel, in their order.
template <class V>
auto request_fields(V& v) {
  using T = std::remove_const_t<V>;
  if constexpr (std::same_as<T, Fence>)
    return std::tie(v.name, v.token);
  else if constexpr (std::same_as<T, Compare>)
    return std::tie(v.key, v.field, v.relation, v.number, v.value, v.scope, v.end);
  else if constexpr (std::same_as<T, TxnOp>)
    return std::tie(v.kind, v.key, v.value, v.by, v.limit, v.return_previous, v.lease, v.ttl);
  else if constexpr (std::same_as<T, Txn>)
    return std::tie(v.conditions, v.then, v.otherwise, v.idempotency_key, v.timeout, v.fence,
                    v.attempt, v.explain);
  else if constexpr (std::same_as<T, HistorySettings>)
    return std::tie(v.window, v.bytes_max);
  else if constexpr (std::same_as<T, HistoryRequest>)
    return std::tie(v.change, v.timeout, v.explain);
  else if constexpr (std::same_as<T, UsageRequest>)
    return std::tie(v.prefix, v.limit, v.timeout, v.explain);
  else if constexpr (std::same_as<T, LeaseRequest>)
    return std::tie(v.action, v.id, v.ttl, v.near, v.idempotency_key, v.timeout, v.explain);
  else if constexpr (std::same_as<T, LockRequest>)
    return std::tie(v.action, v.name, v.value, v.ttl, v.wait, v.token, v.idempotency_key, v.timeout,
                    v.explain);
  else if constexpr (std::same_as<T, WatchOptions>)
    return std::tie(v.key, v.prefix, v.start, v.end, v.after, v.cursor, v.previous, v.only,
                    v.latest, v.bytes_max);
  else if constexpr (std::same_as<T, EventsRequest>)
    return std::tie(v.watch, v.wait, v.timeout, v.explain);
  else if constexpr (std::same_as<T, Grant>)
    return std::tie(v.prefix, v.read, v.write, v.lease, v.admin);
  else if constexpr (std::same_as<T, AuthRequest>)
    return std::tie(v.action, v.name, v.roles, v.grants, v.ttl, v.note, v.token_id, v.timeout,
                    v.explain);
  else if constexpr (std::same_as<T, QuotaRequest>)
    return std::tie(v.action, v.prefix, v.keys_max, v.bytes_max, v.timeout, v.explain);
  else if constexpr (std::same_as<T, LeaseListRequest>)
    return std::tie(v.limit, v.cursor, v.granted_by, v.timeout, v.explain);
  else if constexpr (std::same_as<T, LockListRequest>)
    return std::tie(v.prefix, v.limit, v.cursor, v.timeout, v.explain);
  else
    static_assert(sizeof(T) == 0, "list the fields of this type");
}

/// Does the same for the parts of replies, and leaves all other types to request_fields().
template <class V>
auto travelling_fields(V& v) {
  using T = std::remove_const_t<V>;
  if constexpr (std::same_as<T, Item>)  // its lifetime word follows
    return std::tie(v.key, v.value, v.create_revision, v.mod_revision, v.version);
  else if constexpr (std::same_as<T, Phase>)
    return std::tie(v.name, v.duration, v.detail);
  else if constexpr (std::same_as<T, Timing>)
    return std::tie(v.phases, v.total);
  else if constexpr (std::same_as<T, TxnOpResult>)
    return std::tie(v.kind, v.version, v.created, v.deleted, v.number, v.item, v.items, v.more);
  else if constexpr (std::same_as<T, TxnResult>)
    return std::tie(v.succeeded, v.revision, v.results, v.replayed, v.timing);
  else if constexpr (std::same_as<T, HistoryState>)
    return std::tie(v.settings, v.oldest, v.bytes, v.revision, v.timing);
  else if constexpr (std::same_as<T, PrefixUsage>)
    return std::tie(v.prefix, v.keys, v.bytes);
  else if constexpr (std::same_as<T, Usage>)
    return std::tie(v.total, v.children, v.more, v.revision, v.timing);
  else if constexpr (std::same_as<T, Lease>)
    return std::tie(v.id, v.ttl, v.remaining, v.keys, v.more, v.revision, v.replayed, v.timing);
  else if constexpr (std::same_as<T, LockState>)
    return std::tie(v.name, v.held, v.granted, v.token, v.value, v.ttl, v.remaining, v.waiting,
                    v.revision, v.timing, v.replayed);
  else if constexpr (std::same_as<T, Event>)
    return std::tie(v.kind, v.item, v.previous, v.expired, v.cursor);
  else if constexpr (std::same_as<T, EventBatch>)
    return std::tie(v.events, v.revision, v.cursor, v.more, v.timing);
  else if constexpr (std::same_as<T, Role>)
    return std::tie(v.name, v.grants);
  else if constexpr (std::same_as<T, User>)
    return std::tie(v.name, v.id, v.roles);
  else if constexpr (std::same_as<T, TokenInfo>)
    return std::tie(v.id, v.user, v.note, v.created_ms, v.expires_ms, v.revoked);
  else if constexpr (std::same_as<T, AuthState>)
    return std::tie(v.enabled, v.auth_revision, v.changed, v.users, v.roles, v.tokens, v.secret,
                    v.revision, v.timing);
  else if constexpr (std::same_as<T, Quota>)
    return std::tie(v.prefix, v.keys_max, v.bytes_max, v.keys, v.bytes, v.settled);
  else if constexpr (std::same_as<T, Quotas>)
    return std::tie(v.quotas, v.revision, v.timing);
  else if constexpr (std::same_as<T, ListedLease>)
    return std::tie(v.id, v.ttl, v.remaining, v.granted_by);
  else if constexpr (std::same_as<T, LeaseList>)
    return std::tie(v.leases, v.next, v.revision, v.timing);
  else if constexpr (std::same_as<T, LockList>)
    return std::tie(v.locks, v.next, v.revision, v.timing);
  else
    return request_fields(v);
}

/// Returns references to the flags that follow a whole request or reply, lowest bit first.
template <class V>
auto trailing_flags(V& v) {
  using T = std::remove_const_t<V>;
  if constexpr (std::same_as<T, EventsRequest>)
    return std::tie(v.watch.initial, v.watch.cursor_per_event);
  else if constexpr (std::same_as<T, EventBatch>)
    return std::tie(v.filtered, v.initial);
  else if constexpr (requires { v.filtered; })
    return std::tie(v.filtered);
  else
    return std::tuple<>();
}

template <class T>
std::uint8_t flag_byte_of(const T& value) {
  unsigned byte = 0;
  [[maybe_unused]] unsigned bit = 0;
  std::apply([&](const auto&... flag) { ((byte |= (flag ? 1U : 0U) << bit++), ...); },
             trailing_flags(value));
  return static_cast<std::uint8_t>(byte);
}

/// The highest value of each enumeration that travels.
constexpr std::tuple kLastEnumerators{Compare::Scope::kRange,
                                      Compare::Field::kValueAsNumber,
                                      Compare::Relation::kGreaterOrEqual,
                                      TxnOp::Kind::kRemovePrefix,
                                      LeaseRequest::Action::kRevoke,
                                      LockRequest::Action::kInspect,
                                      Event::Kind::kRemove,
                                      AuthRequest::Action::kRevokeToken,
                                      QuotaRequest::Action::kRemove};

template <class Out>
class FieldWriter {
 public:
  Out out;
  bool for_older_client = false;

  void write(bool flag) { write(static_cast<std::uint8_t>(flag ? 1 : 0)); }
  void write(const std::string& text) { out.sized(text); }
  void write(const Item& item) {
    write_fields(item);
    out.le(for_older_client ? item.lease : lifetime_word(item));
  }
  void write(const Secret& secret) { out.sized(secret.reveal()); }
  void write(Timeout timeout) {
    write(timeout.over() ? std::chrono::milliseconds{-1} : std::chrono::milliseconds(timeout));
  }
  void write(const TimingPtr& timing) {
    write(timing != nullptr);
    if (timing) write(*timing);
  }
  template <class Rep, class Period>
  void write(const std::chrono::duration<Rep, Period>& time) {
    write(time.count());
  }
  template <class T>
  void write(const std::optional<T>& value) {
    write(value.has_value());
    if (value) write(*value);
  }
  template <class T>
  void write(const std::vector<T>& values) {
    write(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) write(value);
  }
  template <class... Ts>
  void write(const std::variant<Ts...>& value) {
    write(static_cast<std::uint8_t>(value.index()));
    std::visit([this](const auto& alternative) { this->write_whole(alternative); }, value);
  }
  template <class T>
  void write(const T& value) {
    if constexpr (std::integral<T> || std::is_enum_v<T>)
      out.le(static_cast<std::make_unsigned_t<T>>(value));
    else
      write_fields(value);
  }

 private:
  template <class T>
  void write_fields(const T& value) {
    std::apply([this](const auto&... field) { (this->write(field), ...); },
               travelling_fields(value));
  }
  template <class T>
  void write_whole(const T& value) {
    write_fields(value);
    if (const std::uint8_t flags = flag_byte_of(value); flags != 0 && !for_older_client)
      out.le(flags);
    if constexpr (std::same_as<T, HistoryState>)
      if (value.ttls_unknown_until != 0 && !for_older_client) write(value.ttls_unknown_until);
  }
};

class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : in_(bytes) {}
  [[nodiscard]] bool done() const { return valid_ && in_.done(); }

  void read(bool& flag) { flag = at_most(1) == 1; }
  /// Making a string is cheaper than assigning to one that has to grow.
  void read(std::string& text) {
    text.clear();
    if (const std::string_view bytes = in_.sized(); !bytes.empty()) text = std::string(bytes);
  }
  void read(Item& item) {
    read_fields(item);
    set_lifetime(item, in_.le<std::uint64_t>());
  }
  void read(Secret& secret) { secret = Secret(in_.sized()); }
  void read(Timeout& timeout) { timeout = next<std::chrono::milliseconds>(); }
  void read(TimingPtr& timing) {
    if (next<bool>()) timing = std::make_shared<const Timing>(next<Timing>());
  }
  template <class Rep, class Period>
  void read(std::chrono::duration<Rep, Period>& time) {
    time = std::chrono::duration<Rep, Period>(next<Rep>());
  }
  template <class T>
  void read(std::optional<T>& value) {
    if (next<bool>()) value = next<T>();
  }
  /// The stated count reserves little, so memory grows only with the bytes that are there.
  template <class T>
  void read(std::vector<T>& values) {
    constexpr std::uint32_t kReservedMax = 4;
    auto left = next<std::uint32_t>();
    values.reserve(std::min(left, kReservedMax));
    for (; left > 0 && in_.ok(); --left) read(values.emplace_back());
  }
  template <class... Ts>
  void read(std::variant<Ts...>& value) {
    const std::size_t wanted = at_most(sizeof...(Ts) - 1);
    std::size_t index = 0;
    ((index++ == wanted ? read_whole(value.template emplace<Ts>()) : void()), ...);
  }
  template <class T>
  void read(T& value) {
    if constexpr (std::is_enum_v<T>)
      value = static_cast<T>(at_most(static_cast<std::uint8_t>(std::get<T>(kLastEnumerators))));
    else if constexpr (std::integral<T>)
      value = static_cast<T>(in_.le<std::make_unsigned_t<T>>());
    else
      read_fields(value);
  }

 private:
  template <class T>
  void read_fields(T& value) {
    std::apply([this](auto&... field) { (this->read(field), ...); }, travelling_fields(value));
  }
  template <class T>
  void read_whole(T& value) {
    read_fields(value);
    if (in_.rest().empty()) return;
    if constexpr (std::same_as<T, HistoryState>) {
      read(value.ttls_unknown_until);
      valid_ = valid_ && value.ttls_unknown_until != 0;
      return;
    }
    const unsigned byte = in_.le<std::uint8_t>();
    [[maybe_unused]] unsigned bit = 0;
    std::apply([&](auto&... flag) { ((flag = ((byte >> bit++) & 1U) != 0), ...); },
               trailing_flags(value));
    valid_ = valid_ && byte != 0 && byte == flag_byte_of(value);
  }
  template <class T>
  T next() {
    T value{};
    read(value);
    return value;
  }
  std::uint8_t at_most(std::uint8_t last) {
    const auto byte = in_.le<std::uint8_t>();
    valid_ = valid_ && byte <= last;
    return std::min(byte, last);
  }

  ByteReader in_;
  bool valid_ = true;
};

template <class T>
std::string to_field_bytes(const T& value, bool for_older_client = false) {
  FieldWriter<ByteCounter> counter{{}, for_older_client};
  counter.write(value);
  std::string bytes(counter.out.size, '\0');
  FieldWriter<ByteStorer>{{bytes.data()}, for_older_client}.write(value);
  return bytes;
}

template <class T>
std::optional<T> from_field_bytes(std::string_view bytes) {
  FieldReader reader(bytes);
  std::optional<T> value(std::in_place);
  reader.read(*value);
  if (!reader.done()) value.reset();
  return value;
}

bool only_reads(const std::vector<TxnOp>& operations) {
  return std::all_of(operations.begin(), operations.end(), [](const TxnOp& op) {
    return op.kind == TxnOp::Kind::kGet || op.kind == TxnOp::Kind::kList;
  });
}

}  // namespace

std::string request_bytes(const Request& request) {
  return to_field_bytes(request);
}

std::string reply_bytes(const Reply& reply, std::uint16_t protocol) {
  return to_field_bytes(reply, protocol < kListsProtocol);
}

std::uint16_t first_protocol_of(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request))
    return needs_fifth_level(*txn) ? kListsProtocol : 2;
  if (const auto* events = std::get_if<EventsRequest>(&request))
    return flag_byte_of(*events) != 0 ? kListsProtocol : 2;
  if (std::holds_alternative<LeaseListRequest>(request) ||
      std::holds_alternative<LockListRequest>(request))
    return kListsProtocol;
  const bool of_access =
      std::holds_alternative<AuthRequest>(request) || std::holds_alternative<QuotaRequest>(request);
  return of_access ? 3 : 2;
}

std::optional<Request> request_from(std::string_view bytes) {
  return from_field_bytes<Request>(bytes);
}

std::optional<Reply> reply_from(std::string_view bytes) {
  return from_field_bytes<Reply>(bytes);
}

Timeout timeout_of(const Request& request) {
  return std::visit([](const auto& asked) { return asked.timeout; }, request);
}

std::chrono::milliseconds wait_of(const Request& request) {
  if (const auto* lock = std::get_if<LockRequest>(&request)) return lock->wait;
  if (const auto* events = std::get_if<EventsRequest>(&request)) return events->wait;
  return std::chrono::milliseconds{0};
}

bool is_change(AuthRequest::Action action) {
  using Action = AuthRequest::Action;
  return action != Action::kStatus && action != Action::kWhoAmI && action != Action::kListUsers &&
         action != Action::kListRoles && action != Action::kListTokens;
}

bool may_write(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request))
    return !only_reads(txn->then) || !only_reads(txn->otherwise);
  if (const auto* history = std::get_if<HistoryRequest>(&request))
    return history->change.has_value();
  if (const auto* lease = std::get_if<LeaseRequest>(&request))
    return lease->action != LeaseRequest::Action::kInspect;
  if (const auto* lock = std::get_if<LockRequest>(&request))
    return lock->action != LockRequest::Action::kInspect;
  if (const auto* auth = std::get_if<AuthRequest>(&request)) return is_change(auth->action);
  if (const auto* quota = std::get_if<QuotaRequest>(&request))
    return quota->action != QuotaRequest::Action::kList;
  return false;
}

}  // namespace cairn::kv
