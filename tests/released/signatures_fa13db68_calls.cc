// The exact type of each public function of fa13db68 that is no template, since a program may take
// its address. This file must go on compiling as it is. A release records its new functions in a
// file of its own. This part has KeyValue, Store, Client and Driver.
#include <cairn/kv/client.h>
#include <cairn/kv/driver.h>
#include <cairn/kv/store.h>

#include "tests/released/signature.h"

namespace cairn::kv {
using namespace cairn::signature;

static_assert(std::is_constructible_v<KeyValue, std::shared_ptr<Driver>>);
static_assert(std::is_constructible_v<KeyValue, const KeyValue&>);
static_assert(
    has_type<Method<KeyValue, Result<PutResult>(StringViewArg, StringViewArg, WriteOptions)>>(
        &KeyValue::put));
static_assert(has_type<Method<KeyValue, Result<RemoveResult>(StringViewArg, WriteOptions)>>(
    &KeyValue::remove));
static_assert(has_type<Method<KeyValue, Result<BatchResult>(const WriteBatch&, WriteOptions)>>(
    &KeyValue::write));
static_assert(
    has_type<Method<KeyValue, Result<RemovePrefixResult>(StringViewArg, RemovePrefixOptions)>>(
        &KeyValue::remove_prefix));
static_assert(
    has_type<Method<KeyValue, Result<std::optional<Item>>(StringViewArg, ReadOptions) const>>(
        &KeyValue::get));
static_assert(has_type<Method<KeyValue, Result<ReadResult>(StringViewArg, ReadOptions) const>>(
    &KeyValue::read));
static_assert(has_type<Method<KeyValue, Result<ScanResult>(ScanOptions) const>>(&KeyValue::scan));
static_assert(
    has_type<Method<KeyValue, Result<std::uint64_t>(
                                  ScanOptions, const std::function<bool(const Item&)>&) const>>(
        &KeyValue::for_each));
static_assert(
    has_type<Method<KeyValue, Result<std::uint64_t>(ScanOptions, const std::function<bool(
                                                                     const ScanResult&)>&) const>>(
        &KeyValue::for_each_page));
static_assert(has_type<Method<KeyValue, Result<TxnResult>(Txn)>>(&KeyValue::txn));
static_assert(
    has_type<Method<KeyValue, Result<TransactResult>(const TransactFunction&, TransactOptions)>>(
        &KeyValue::transact));
static_assert(has_type<Method<KeyValue, Result<UpdateResult>(StringViewArg, const UpdateFunction&,
                                                             TransactOptions)>>(&KeyValue::update));
static_assert(has_overload<Method<KeyValue, Result<Watch>(WatchOptions) const>>(&KeyValue::watch));
static_assert(
    has_overload<Method<KeyValue, Result<Watch>(WatchOptions, Callback<EventBatch>) const>>(
        &KeyValue::watch));
static_assert(has_type<Method<KeyValue, Result<Follower>(FollowOptions, FollowCallbacks) const>>(
    &KeyValue::follow));
static_assert(has_type<Method<KeyValue, Result<Lease>(std::chrono::milliseconds, StringViewArg)>>(
    &KeyValue::grant_lease));
static_assert(
    has_type<Method<KeyValue, Result<HeldLease>(const HeldLeaseOptions&)>>(&KeyValue::hold_lease));
static_assert(has_type<Method<KeyValue, Result<Lease>(LeaseId)>>(&KeyValue::keep_alive));
static_assert(has_type<Method<KeyValue, Result<Lease>(LeaseId) const>>(&KeyValue::inspect_lease));
static_assert(has_type<Method<KeyValue, Result<Lease>(LeaseId)>>(&KeyValue::revoke_lease));
static_assert(
    has_type<Method<KeyValue, Result<LeaseList>(LeaseListRequest) const>>(&KeyValue::list_leases));
static_assert(
    has_type<Method<KeyValue, Result<Lock>(StringViewArg, LockOptions)>>(&KeyValue::lock));
static_assert(
    has_type<Method<KeyValue, Result<void>(StringViewArg, const LockedTask&, const LockOptions&)>>(
        &KeyValue::run_with_lock));
static_assert(
    has_type<Method<KeyValue, Result<LockState>(StringViewArg) const>>(&KeyValue::inspect_lock));
static_assert(
    has_type<Method<KeyValue, Result<LockList>(LockListRequest) const>>(&KeyValue::list_locks));
static_assert(
    has_type<Method<KeyValue, Result<MemberPlan>(MemberChange)>>(&KeyValue::change_members));
static_assert(has_type<Method<KeyValue, Result<void>(std::uint32_t, Timeout) const>>(
    &KeyValue::wait_for_replicas));
static_assert(
    has_type<Method<KeyValue, Result<ReshardPlan>(const ReshardRequest&)>>(&KeyValue::reshard));
static_assert(
    has_type<Method<KeyValue, Result<MemberPlan>(std::uint64_t, Timeout)>>(&KeyValue::promote));
static_assert(has_type<Method<KeyValue, Result<void>(std::uint32_t, std::uint64_t, Timeout)>>(
    &KeyValue::move_leader));
static_assert(has_type<Method<KeyValue, Result<StateReport>(const StateComparison&)>>(
    &KeyValue::compare_states));
static_assert(has_type<Method<KeyValue, Result<CompactResult>()>>(&KeyValue::compact));
static_assert(
    has_type<Method<KeyValue, Result<void>(const std::function<bool(std::string_view)>&)>>(
        &KeyValue::backup));
static_assert(has_type<Method<KeyValue, Result<HistoryState>(HistoryRequest)>>(&KeyValue::history));
static_assert(has_type<Method<KeyValue, Result<Usage>(UsageRequest) const>>(&KeyValue::usage));
static_assert(has_type<Method<KeyValue, Result<AuthState>(AuthRequest)>>(&KeyValue::auth));
static_assert(has_type<Method<KeyValue, Result<Quotas>(QuotaRequest)>>(&KeyValue::quotas));
static_assert(has_type<Method<KeyValue, Result<Reply>(Request)>>(&KeyValue::request));
static_assert(
    has_type<Method<KeyValue, void(StringArg, StringArg, WriteOptions, Callback<PutResult>)>>(
        &KeyValue::async_put));
static_assert(has_type<Method<KeyValue, void(StringArg, WriteOptions, Callback<RemoveResult>)>>(
    &KeyValue::async_remove));
static_assert(has_type<Method<KeyValue, void(WriteBatch, WriteOptions, Callback<BatchResult>)>>(
    &KeyValue::async_write));
static_assert(
    has_type<Method<KeyValue, void(StringArg, RemovePrefixOptions, Callback<RemovePrefixResult>)>>(
        &KeyValue::async_remove_prefix));
static_assert(has_type<Method<KeyValue, void(StringArg, ReadOptions, Callback<ReadResult>) const>>(
    &KeyValue::async_get));
static_assert(has_type<Method<KeyValue, void(ScanOptions, Callback<ScanResult>) const>>(
    &KeyValue::async_scan));
static_assert(
    has_type<Method<KeyValue, void(ScanOptions, std::function<bool(const Item&)>,
                                   Callback<std::uint64_t>) const>>(&KeyValue::async_for_each));
static_assert(has_type<Method<KeyValue, void(ScanOptions, std::function<bool(const ScanResult&)>,
                                             Callback<std::uint64_t>) const>>(
    &KeyValue::async_for_each_page));
static_assert(has_type<Method<KeyValue, void(Txn, Callback<TxnResult>)>>(&KeyValue::async_txn));
static_assert(
    has_type<Method<KeyValue, void(TransactFunction, TransactOptions, Callback<TransactResult>)>>(
        &KeyValue::async_transact));
static_assert(has_type<Method<KeyValue, void(StringArg, UpdateFunction, TransactOptions,
                                             Callback<UpdateResult>)>>(&KeyValue::async_update));
static_assert(
    has_type<Method<KeyValue, void(WatchOptions, Callback<EventBatch>, Callback<Watch>) const>>(
        &KeyValue::async_watch));
static_assert(
    has_type<Method<KeyValue, void(FollowOptions, FollowCallbacks, Callback<Follower>) const>>(
        &KeyValue::async_follow));
static_assert(
    has_type<Method<KeyValue, void(std::chrono::milliseconds, StringArg, Callback<Lease>)>>(
        &KeyValue::async_grant_lease));
static_assert(has_type<Method<KeyValue, void(const HeldLeaseOptions&, Callback<HeldLease>)>>(
    &KeyValue::async_hold_lease));
static_assert(
    has_type<Method<KeyValue, void(LeaseId, Callback<Lease>)>>(&KeyValue::async_keep_alive));
static_assert(has_type<Method<KeyValue, void(LeaseId, Callback<Lease>) const>>(
    &KeyValue::async_inspect_lease));
static_assert(
    has_type<Method<KeyValue, void(LeaseId, Callback<Lease>)>>(&KeyValue::async_revoke_lease));
static_assert(has_type<Method<KeyValue, void(StringArg, LockOptions, Callback<Lock>)>>(
    &KeyValue::async_lock));
static_assert(has_type<Method<KeyValue, void(StringArg, Callback<LockState>) const>>(
    &KeyValue::async_inspect_lock));
static_assert(has_type<Method<KeyValue, void(LeaseListRequest, Callback<LeaseList>) const>>(
    &KeyValue::async_list_leases));
static_assert(has_type<Method<KeyValue, void(LockListRequest, Callback<LockList>) const>>(
    &KeyValue::async_list_locks));
static_assert(has_type<Method<KeyValue, void(HistoryRequest, Callback<HistoryState>)>>(
    &KeyValue::async_history));
static_assert(
    has_type<Method<KeyValue, void(UsageRequest, Callback<Usage>) const>>(&KeyValue::async_usage));
static_assert(
    has_type<Method<KeyValue, void(AuthRequest, Callback<AuthState>)>>(&KeyValue::async_auth));
static_assert(
    has_type<Method<KeyValue, void(QuotaRequest, Callback<Quotas>)>>(&KeyValue::async_quotas));
static_assert(has_type<Method<KeyValue, void(MemberChange, Callback<MemberPlan>)>>(
    &KeyValue::async_change_members));
static_assert(has_type<Method<KeyValue, void(std::uint32_t, Timeout, Callback<void>) const>>(
    &KeyValue::async_wait_for_replicas));
static_assert(has_type<Method<KeyValue, void(const ReshardRequest&, Callback<ReshardPlan>)>>(
    &KeyValue::async_reshard));
static_assert(
    has_type<Method<KeyValue, void(std::uint32_t, std::uint64_t, Timeout,
                                   Callback<std::uint64_t>)>>(&KeyValue::async_move_leader));
static_assert(has_type<Method<KeyValue, void(const StateComparison&, Callback<StateReport>)>>(
    &KeyValue::async_compare_states));
static_assert(has_type<Method<KeyValue, void(Callback<CompactResult>)>>(&KeyValue::async_compact));
static_assert(has_type<Method<KeyValue, void(Callback<std::shared_ptr<BackupStream>>)>>(
    &KeyValue::async_backup));
static_assert(has_type<Method<KeyValue, void(Request, Callback<Reply>)>>(&KeyValue::async_request));
static_assert(has_type<Method<KeyValue, std::chrono::microseconds() const>>(&KeyValue::now));
static_assert(
    has_type<Method<KeyValue, Result<void>(std::chrono::microseconds)>>(&KeyValue::sleep));
static_assert(has_type<Method<KeyValue, void(std::chrono::microseconds, Callback<void>)>>(
    &KeyValue::async_sleep));
static_assert(has_type<Method<KeyValue, KeyValue(const TraceParent&) const>>(&KeyValue::traced));
static_assert(
    has_type<Method<KeyValue, const std::shared_ptr<Driver>&() const>>(&KeyValue::driver));
static_assert(has_type<Function<Result<Store>(Options)>>(&Store::open));
static_assert(std::is_constructible_v<Store, Store&&>);
static_assert(has_overload<Method<Store, Store&(Store&&) noexcept>>(&Store::operator=));
static_assert(has_type<Method<Store, Store(Credentials) const>>(&Store::as));
static_assert(has_type<Method<Store, Store(const TraceParent&) const>>(&Store::traced));
static_assert(has_type<Method<Store, Result<void>(Permission) const>>(&Store::permits));
static_assert(has_type<Method<Store, Result<Snapshot>(ReadOptions) const>>(&Store::snapshot));
static_assert(has_type<Method<Store, Result<void>()>>(&Store::flush));
static_assert(has_overload<Method<Store, Result<void>(const std::function<bool(std::string_view)>&,
                                                      const BackupOptions&)>>(&Store::backup));
static_assert(has_type<Method<Store, Result<void>(const StringArg&, const BackupOptions&)>>(
    &Store::backup_to_file));
static_assert(has_type<Method<Store, Result<void>(std::chrono::milliseconds)>>(&Store::wait_ready));
static_assert(has_type<Method<Store, std::vector<std::string>() const>>(&Store::not_ready_reasons));
static_assert(has_type<Method<Store, ClusterView() const>>(&Store::cluster));
static_assert(has_type<Method<Store, void(std::chrono::milliseconds, Callback<ClusterView>) const>>(
    &Store::async_cluster));
static_assert(has_type<Method<Store, RingView(StringViewArg) const>>(&Store::ring));
static_assert(has_type<Method<Store, std::vector<Sample>() const>>(&Store::metrics));
static_assert(has_type<Method<Store, NodeStatus() const>>(&Store::status));
static_assert(has_type<Method<Store, std::vector<SlowRequest>() const>>(&Store::slow_requests));
static_assert(has_type<Method<Store, const Options&() const>>(&Store::options));
static_assert(has_type<Method<Store, std::uint64_t() const>>(&Store::node_id));
static_assert(has_type<Method<Store, void(bool)>>(&Store::drain));
static_assert(has_type<Method<Store, void()>>(&Store::reload_files));
static_assert(has_type<Method<Store, Result<void>(const Options&)>>(&Store::reconfigure));
static_assert(has_type<Method<Store, void(LogLine::Level)>>(&Store::set_log_level));
static_assert(has_type<Method<Store, LogLine::Level() const>>(&Store::log_level));
static_assert(has_type<Method<Store, void()>>(&Store::stop));
static_assert(
    has_type<Function<Result<Client>(std::vector<std::string>, ClientOptions)>>(&Client::connect));
static_assert(std::is_constructible_v<Client, Client&&>);
static_assert(has_overload<Method<Client, Client&(Client&&) noexcept>>(&Client::operator=));
static_assert(has_type<Method<Client, ClientStats() const>>(&Client::stats));
static_assert(has_type<Method<Client, Result<void>(Secret)>>(&Client::set_token));
static_assert(has_type<Method<Client, void()>>(&Client::stop));
static_assert(has_type<Method<Driver, void(std::string&&, std::string&&, WriteOptions&&,
                                           Callback<PutResult>&&)>>(&Driver::put));
static_assert(
    has_type<Method<Driver, void(std::string&&, WriteOptions&&, Callback<RemoveResult>&&)>>(
        &Driver::remove));
static_assert(has_type<Method<Driver, void(WriteBatch&&, WriteOptions&&, Callback<BatchResult>&&)>>(
    &Driver::write));
static_assert(
    has_type<Method<Driver, void(std::string&&, RemovePrefixOptions&&,
                                 Callback<RemovePrefixResult>&&)>>(&Driver::remove_prefix));
static_assert(has_type<Method<Driver, void(std::string&&, ReadOptions&&, Callback<ReadResult>&&)>>(
    &Driver::get));
static_assert(has_type<Method<Driver, void(ScanOptions&&, Callback<ScanResult>&&)>>(&Driver::scan));
static_assert(has_type<Method<Driver, void(Request&&, Callback<Reply>&&)>>(&Driver::request));
static_assert(
    has_type<Method<Driver, void(std::chrono::microseconds, Callback<void>&&)>>(&Driver::after));
static_assert(has_type<Method<Driver, std::chrono::microseconds() const>>(&Driver::now));
static_assert(has_type<Method<Driver, std::uint64_t()>>(&Driver::random));
static_assert(has_type<Method<Driver, std::chrono::milliseconds() const>>(&Driver::timeout));
static_assert(has_type<Method<Driver, Result<void>(const std::function<void(Driver::Wake)>&)>>(
    &Driver::wait));
static_assert(has_type<Method<Driver, std::shared_ptr<void>(const std::function<void()>&)>>(
    &Driver::before_stop));
static_assert(
    has_type<Method<Driver, std::optional<ReadResult>(std::string_view, const ReadOptions&)>>(
        &Driver::try_get));
static_assert(
    has_type<Method<Driver, std::optional<ScanResult>(const ScanOptions&)>>(&Driver::try_scan));
static_assert(has_type<Method<Driver, bool(ScanOptions&, const std::function<bool(const Item&)>&,
                                           std::uint64_t&)>>(&Driver::try_for_each));
static_assert(has_type<Method<Driver, std::shared_ptr<Driver>()>>(&Driver::inner));
static_assert(has_type<Method<Driver, void(std::function<void()>&&)>>(&Driver::hand_over));
static_assert(
    has_type<Method<Driver, std::shared_ptr<Driver>(const TraceParent&)>>(&Driver::traced));
static_assert(has_type<Method<Driver, std::shared_ptr<RetryTurns>()>>(&Driver::retry_turns));

}  // namespace cairn::kv
