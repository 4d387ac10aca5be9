// The exact type of each public function of fa13db68 that is no template, since a program may take
// its address. This file must go on compiling as it is. A release records its new functions in a
// file of its own. This part has all but KeyValue, Store, Client and Driver.
#include <cairn/http/option_ranges.h>
#include <cairn/http/server.h>
#include <cairn/kv/async.h>
#include <cairn/kv/audit.h>
#include <cairn/kv/auth.h>
#include <cairn/kv/backup_stream.h>
#include <cairn/kv/client.h>
#include <cairn/kv/config.h>
#include <cairn/kv/driver.h>
#include <cairn/kv/error.h>
#include <cairn/kv/events.h>
#include <cairn/kv/follower.h>
#include <cairn/kv/held_lease.h>
#include <cairn/kv/history.h>
#include <cairn/kv/item.h>
#include <cairn/kv/iterator.h>
#include <cairn/kv/key_value.h>
#include <cairn/kv/lease.h>
#include <cairn/kv/limits.h>
#include <cairn/kv/lock.h>
#include <cairn/kv/members.h>
#include <cairn/kv/node_change.h>
#include <cairn/kv/option_ranges.h>
#include <cairn/kv/options.h>
#include <cairn/kv/ordered_key.h>
#include <cairn/kv/quota.h>
#include <cairn/kv/ranges.h>
#include <cairn/kv/request.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/saga.h>
#include <cairn/kv/secret.h>
#include <cairn/kv/sim/cluster.h>
#include <cairn/kv/status.h>
#include <cairn/kv/store.h>
#include <cairn/kv/string_arg.h>
#include <cairn/kv/test_cluster.h>
#include <cairn/kv/testing/cluster.h>
#include <cairn/kv/timing.h>
#include <cairn/kv/tls.h>
#include <cairn/kv/tracing.h>
#include <cairn/kv/transaction.h>
#include <cairn/kv/txn.h>
#include <cairn/kv/usage.h>
#include <cairn/kv/watch.h>

#include "tests/released/signature.h"

namespace cairn::kv {
using namespace cairn::signature;

static_assert(has_type<Method<OptionRange, bool(std::uint64_t) const>>(&OptionRange::contains));
static_assert(has_type<Method<OptionRange, std::string() const>>(&OptionRange::text));
static_assert(has_type<Function<const boost::system::error_category&() noexcept>>(&error_category));
static_assert(has_type<Function<boost::system::error_code(Errc) noexcept>>(&make_error_code));
static_assert(has_type<Function<const char*(Errc) noexcept>>(&name));
static_assert(has_overload<Function<std::ostream&(std::ostream&, Errc)>>(&operator<<));
static_assert(has_type<Function<bool(Errc) noexcept>>(&retryable));
static_assert(std::is_constructible_v<Error>);
static_assert(std::is_constructible_v<Error, Errc, std::string, Committed>);
static_assert(has_type<Method<Error, Error(ErrorReason) &&>>(&Error::because));
static_assert(has_type<Method<Error, std::string() const>>(&Error::message));
static_assert(has_type<Method<Error, bool() const noexcept>>(&Error::retryable));
static_assert(std::is_constructible_v<Exception, Error>);
static_assert(has_type<Method<Exception, const Error&() const noexcept>>(&Exception::error));
static_assert(has_type<Function<void(const Error&, const boost::source_location&)>>(
    &throw_exception_from_error));
static_assert(has_type<Function<Revision(std::chrono::system_clock::time_point)>>(&revision_of));
static_assert(has_type<Function<std::chrono::system_clock::time_point(Revision)>>(&time_of));
static_assert(has_overload<Function<const char*(ReadPath)>>(&name_of));
static_assert(std::is_constructible_v<Timeout>);
static_assert(has_type<Method<Timeout, bool() const>>(&Timeout::over));
static_assert(has_type<Method<Timeout, std::chrono::milliseconds(std::chrono::milliseconds) const>>(
    &Timeout::or_else));
static_assert(has_type<Method<Timeout, std::chrono::milliseconds() const>>(
    &Timeout::operator std::chrono::milliseconds));
static_assert(has_type<Method<RevisionSet, bool(Revision) const noexcept>>(&RevisionSet::contains));
static_assert(
    has_type<Method<WriteBatch, WriteBatch&(StringViewArg, StringViewArg)>>(&WriteBatch::put));
static_assert(has_type<Method<WriteBatch, WriteBatch&(StringViewArg)>>(&WriteBatch::remove));
static_assert(
    has_type<Method<WriteBatch, WriteBatch&(StringViewArg, Revision)>>(&WriteBatch::require));
static_assert(
    has_type<Method<WriteBatch, WriteBatch&(StringViewArg)>>(&WriteBatch::require_absent));
static_assert(has_type<Method<WriteBatch, const std::vector<WriteBatch::Requirement>&() const>>(
    &WriteBatch::requirements));
static_assert(has_type<Method<WriteBatch, const std::vector<WriteBatch::Operation>&() const>>(
    &WriteBatch::operations));
static_assert(has_type<Method<WriteBatch, std::vector<WriteBatch::Operation>()>>(
    &WriteBatch::take_operations));
static_assert(std::is_constructible_v<Secret>);
static_assert(std::is_constructible_v<Secret, std::string_view>);
static_assert(std::is_constructible_v<Secret, const char*>);
static_assert(std::is_constructible_v<Secret, const std::string&>);
static_assert(has_type<Method<Secret, bool() const>>(&Secret::empty));
static_assert(has_type<Method<Secret, std::string_view() const>>(&Secret::reveal));
static_assert(has_type<Method<BackupStream, void(Callback<std::optional<std::string>>)>>(
    &BackupStream::async_next));
static_assert(
    has_type<Function<std::shared_ptr<BackupStream>(std::shared_ptr<BackupStream>)>>(&compressed));
static_assert(std::is_constructible_v<Iterator, Iterator&&>);
static_assert(has_overload<Method<Iterator, Iterator&(Iterator&&) noexcept>>(&Iterator::operator=));
static_assert(has_type<Method<Iterator, bool() const>>(&Iterator::valid));
static_assert(has_type<Method<Iterator, Result<void>() const>>(&Iterator::status));
static_assert(has_type<Method<Iterator, void(StringViewArg)>>(&Iterator::seek));
static_assert(has_type<Method<Iterator, void()>>(&Iterator::seek_first));
static_assert(has_type<Method<Iterator, void()>>(&Iterator::seek_last));
static_assert(has_type<Method<Iterator, void()>>(&Iterator::next));
static_assert(has_type<Method<Iterator, void()>>(&Iterator::prev));
static_assert(has_type<Method<Iterator, std::string_view() const>>(&Iterator::key));
static_assert(has_type<Method<Iterator, std::string_view() const>>(&Iterator::value));
static_assert(has_type<Method<Iterator, Item() const>>(&Iterator::item));
static_assert(std::is_constructible_v<Iterator::Position, Iterator&>);
static_assert(
    has_type<Method<Iterator::Position, Iterator::Entry() const>>(&Iterator::Position::operator*));
static_assert(has_overload<Method<Iterator::Position, Iterator::Position&()>>(
    &Iterator::Position::operator++));
static_assert(has_overload<Method<Iterator::Position, void(int)>>(&Iterator::Position::operator++));
static_assert(has_type<Method<Iterator::Position, bool(std::default_sentinel_t) const>>(
    &Iterator::Position::operator==));
static_assert(has_type<Method<Iterator, Iterator::Position()>>(&Iterator::begin));
static_assert(has_type<Function<std::default_sentinel_t()>>(&Iterator::end));
static_assert(std::is_constructible_v<Follower>);
static_assert(std::is_constructible_v<Follower, Follower&&>);
static_assert(has_overload<Method<Follower, Follower&(Follower&&) noexcept>>(&Follower::operator=));
static_assert(has_type<Method<Follower, Result<Revision>(Timeout)>>(&Follower::sync));
static_assert(has_type<Method<Follower, Result<Revision>(Revision, Timeout)>>(&Follower::wait_for));
static_assert(has_type<Method<Follower, void(Timeout, Callback<Revision>)>>(&Follower::async_sync));
static_assert(has_type<Method<Follower, void(Revision, Timeout, Callback<Revision>)>>(
    &Follower::async_wait_for));
static_assert(has_type<Method<Follower, Result<FollowerStatus>() const>>(&Follower::status));
static_assert(has_type<Method<Follower, void()>>(&Follower::cancel));
static_assert(std::is_constructible_v<HeldLease>);
static_assert(std::is_constructible_v<HeldLease, HeldLease&&>);
static_assert(
    has_overload<Method<HeldLease, HeldLease&(HeldLease&&) noexcept>>(&HeldLease::operator=));
static_assert(has_type<Method<HeldLease, LeaseId() const>>(&HeldLease::id));
static_assert(has_type<Method<HeldLease, bool() const>>(&HeldLease::held));
static_assert(has_type<Method<HeldLease, Result<void>()>>(&HeldLease::revoke));
static_assert(has_type<Method<HeldLease, void(Callback<void>)>>(&HeldLease::async_revoke));
static_assert(std::is_constructible_v<Lock>);
static_assert(std::is_constructible_v<Lock, Lock&&>);
static_assert(has_overload<Method<Lock, Lock&(Lock&&) noexcept>>(&Lock::operator=));
static_assert(has_type<Method<Lock, Revision() const>>(&Lock::token));
static_assert(has_type<Method<Lock, Fence() const>>(&Lock::fence));
static_assert(has_type<Method<Lock, bool() const>>(&Lock::held));
static_assert(has_type<Method<Lock, Result<void>()>>(&Lock::release));
static_assert(has_type<Method<Lock, void(Callback<void>)>>(&Lock::async_release));
static_assert(
    has_type<Method<ConfigHandler, Result<HistorySettings>(const std::vector<ConfigValue>&)>>(
        &ConfigHandler::check));
static_assert(has_type<Method<ConfigHandler, void(const ConfigVersion&)>>(&ConfigHandler::apply));
static_assert(
    has_type<Method<ConfigHandler, std::vector<EffectiveSetting>(const HistorySettings&) const>>(
        &ConfigHandler::effective));
static_assert(has_type<Method<ConfigHandler, void(std::vector<NodeWarning>&) const>>(
    &ConfigHandler::add_warnings));
static_assert(has_type<Method<TlsOptions, bool() const>>(&TlsOptions::given));
static_assert(has_type<Method<TraceId, bool() const>>(&TraceId::empty));
static_assert(has_type<Method<TraceId, std::string() const>>(&TraceId::text));
static_assert(has_type<Function<std::string(std::uint64_t)>>(&span_id_text));
static_assert(has_type<Function<std::optional<TraceParent>(StringViewArg)>>(&TraceParent::parse));
static_assert(has_type<Method<TraceParent, bool() const>>(&TraceParent::empty));
static_assert(has_type<Method<TraceParent, std::string() const>>(&TraceParent::text));
static_assert(has_overload<Function<const char*(LogLine::Level)>>(&name_of));
static_assert(has_type<Function<std::optional<LogLine::Level>(StringViewArg)>>(&log_level_named));
static_assert(has_overload<Function<Result<void>(const Options&)>>(&validate));
static_assert(
    has_overload<Method<MetricLabel, bool(const MetricLabel&) const>>(&MetricLabel::operator==));
static_assert(has_type<Function<std::string(const std::vector<MetricLabel>&)>>(&label_text));
static_assert(has_type<Function<Compare(StringArg)>>(&Compare::exists));
static_assert(has_type<Function<Compare(StringArg)>>(&Compare::absent));
static_assert(has_type<Function<Compare(StringArg, StringArg)>>(&Compare::value_is));
static_assert(has_overload<Function<Compare(StringArg, Compare::Relation, std::int64_t)>>(
    &Compare::value_as_number));
static_assert(has_type<Function<Compare(StringArg, Revision)>>(&Compare::revision_is));
static_assert(has_type<Function<TxnOp(StringArg, StringArg)>>(&TxnOp::put));
static_assert(has_type<Function<TxnOp(StringArg)>>(&TxnOp::remove));
static_assert(has_type<Function<TxnOp(StringArg)>>(&TxnOp::get));
static_assert(has_type<Function<TxnOp(StringArg, std::uint32_t, KeyBounds)>>(&TxnOp::list));
static_assert(has_overload<Function<TxnOp(StringArg, std::int64_t)>>(&TxnOp::add));
static_assert(
    has_overload<Function<TxnOp(StringArg, std::int64_t, std::chrono::milliseconds)>>(&TxnOp::add));
static_assert(has_type<Function<TxnOp(StringArg)>>(&TxnOp::remove_prefix));
static_assert(has_type<Method<TxnOp, TxnOp() const>>(&TxnOp::keeping_ttl));
static_assert(has_type<Method<Transaction, std::optional<Item>(StringViewArg)>>(&Transaction::get));
static_assert(has_type<Method<Transaction,
                              std::vector<std::optional<Item>>(const std::vector<std::string>&)>>(
    &Transaction::get_many));
static_assert(has_type<Method<Transaction, std::int64_t(StringViewArg)>>(&Transaction::number));
static_assert(
    has_type<Method<Transaction, std::vector<Item>(StringViewArg, std::optional<std::uint32_t>,
                                                   const KeyBounds&)>>(&Transaction::list));
static_assert(
    has_overload<Method<Transaction, Transaction&(StringViewArg, StringViewArg, Lifetime)>>(
        &Transaction::put));
static_assert(has_type<Method<Transaction, Transaction&(StringViewArg)>>(&Transaction::remove));
static_assert(has_overload<Method<Transaction, Transaction&(StringViewArg, std::int64_t)>>(
    &Transaction::add));
static_assert(
    has_overload<Method<Transaction, Transaction&(StringViewArg, std::int64_t, Lifetime)>>(
        &Transaction::add));
static_assert(has_type<Method<Transaction, Transaction&(StringViewArg)>>(&Transaction::result));
static_assert(has_type<Method<Transaction, void()>>(&Transaction::abort));
static_assert(std::is_constructible_v<Watch>);
static_assert(std::is_constructible_v<Watch, Watch&&>);
static_assert(has_overload<Method<Watch, Watch&(Watch&&) noexcept>>(&Watch::operator=));
static_assert(has_type<Method<Watch, Result<EventBatch>(NextOptions)>>(&Watch::next));
static_assert(has_type<Method<Watch, void(NextOptions, Callback<EventBatch>)>>(&Watch::async_next));
static_assert(
    has_type<Method<Watch, void(const NextOptions&, Callback<Watch::Offer>)>>(&Watch::async_offer));
static_assert(has_type<Method<Watch, std::string() const>>(&Watch::cursor));
static_assert(has_type<Method<Watch, void()>>(&Watch::cancel));
static_assert(
    has_type<Function<Result<TestCluster>(std::size_t, const std::function<void(Options&)>&)>>(
        &TestCluster::start));
static_assert(std::is_constructible_v<TestCluster, TestCluster&&>);
static_assert(has_overload<Method<TestCluster, TestCluster&(TestCluster&&) noexcept>>(
    &TestCluster::operator=));
static_assert(has_type<Method<TestCluster, std::size_t() const>>(&TestCluster::size));
static_assert(has_type<Method<TestCluster, Store&(std::uint64_t)>>(&TestCluster::node));
static_assert(has_type<Method<TestCluster, std::vector<std::string>() const>>(
    &TestCluster::client_endpoints));
static_assert(has_type<Method<TestCluster, bool(std::uint64_t) const>>(&TestCluster::running));
static_assert(has_type<Method<TestCluster, void(std::uint64_t)>>(&TestCluster::stop));
static_assert(has_type<Method<TestCluster, Result<void>(std::uint64_t)>>(&TestCluster::restart));
static_assert(has_type<Method<TestCluster, Result<void>(std::chrono::milliseconds)>>(
    &TestCluster::wait_ready));
static_assert(
    has_type<Method<Snapshot, Result<std::optional<Item>>(StringViewArg) const>>(&Snapshot::get));
static_assert(
    has_type<Method<Snapshot, Result<ScanResult>(const ScanOptions&) const>>(&Snapshot::scan));
static_assert(has_type<Method<Snapshot, Iterator(IteratorOptions) const>>(&Snapshot::iterator));
static_assert(std::is_constructible_v<Snapshot, Snapshot&&>);
static_assert(has_overload<Method<Snapshot, Snapshot&(Snapshot&&) noexcept>>(&Snapshot::operator=));
static_assert(has_type<Function<boost::asio::any_io_executor(const Store&)>>(&loop_executor));
static_assert(has_type<Function<bool(const Request&)>>(&may_write));
static_assert(has_overload<Function<Result<void>(const ClientOptions&)>>(&validate));
static_assert(std::is_constructible_v<OrderedKey, StringViewArg>);
static_assert(has_overload<Method<OrderedKey, OrderedKey&(StringViewArg)>>(&OrderedKey::add));
static_assert(has_type<Method<OrderedKey, const std::string&() const>>(&OrderedKey::str));
static_assert(has_type<Method<OrderedKey, std::string() const>>(&OrderedKey::operator std::string));
static_assert(
    has_type<Method<OrderedKey, std::string_view() const>>(&OrderedKey::operator std::string_view));
static_assert(
    has_type<Function<Result<Restored>(const RestoreOptions&, const Progress&)>>(&restore));
static_assert(
    has_type<Function<Result<BackupReport>(const StringArg&, const Progress&)>>(&verify_backup));
static_assert(has_type<Function<Result<DirectoryReport>(const StringArg&)>>(&verify_directory));
static_assert(
    has_type<Function<Result<DirectoryContents>(const StringArg&, const ReadDirectoryOptions&,
                                                const std::function<bool(const Item&)>&)>>(
        &read_directory));
static_assert(has_type<Function<SagaAnswer(StringArg)>>(&SagaAnswer::done));
static_assert(has_type<Function<SagaAnswer(StringArg)>>(&SagaAnswer::failed));
static_assert(has_type<Function<SagaAnswer(StringArg)>>(&SagaAnswer::again));
static_assert(
    std::is_constructible_v<Saga, SagaDatabase, StringArg, std::vector<SagaStep>, SagaOptions>);
static_assert(has_type<Method<Saga, Result<SagaReport>(StringViewArg, StringViewArg)>>(&Saga::run));
static_assert(has_type<Method<Saga, Result<std::vector<SagaReport>>()>>(&Saga::take_over));
static_assert(has_type<Method<Saga, Result<std::vector<SagaReport>>()>>(&Saga::unfinished));
static_assert(has_type<Method<Saga, Result<SagaReport>(StringViewArg)>>(&Saga::retry));
static_assert(has_type<Method<Saga, Result<SagaReport>(StringViewArg)>>(&Saga::settle));
static_assert(has_type<Method<Saga, Result<void>(StringViewArg)>>(&Saga::forget));

}  // namespace cairn::kv

namespace cairn::http {
using namespace cairn::signature;

static_assert(has_type<Function<kv::Result<Server>(kv::Store&, ServerOptions)>>(&Server::start));
static_assert(std::is_constructible_v<Server, Server&&>);
static_assert(has_overload<Method<Server, Server&(Server&&) noexcept>>(&Server::operator=));
static_assert(has_type<Method<Server, std::uint16_t() const noexcept>>(&Server::port));
static_assert(has_type<Method<Server, std::string() const>>(&Server::address));
static_assert(has_type<Method<Server, void(const ServerOptions&)>>(&Server::raise_body_limits));
static_assert(has_type<Method<Server, void()>>(&Server::stop));

}  // namespace cairn::http

namespace cairn::sim {
using namespace cairn::signature;

static_assert(std::is_constructible_v<Cluster, std::uint64_t>);
static_assert(std::is_constructible_v<Cluster, std::uint64_t, Cluster::Settings>);
static_assert(std::is_constructible_v<Cluster, Cluster&&>);
static_assert(has_overload<Method<Cluster, Cluster&(Cluster&&) noexcept>>(&Cluster::operator=));
static_assert(has_type<Method<Cluster, Duration() const>>(&Cluster::now));
static_assert(has_type<Method<Cluster, bool() const>>(&Cluster::out_of_time));
static_assert(has_type<Method<Cluster, void(Duration)>>(&Cluster::run_for));
static_assert(
    has_type<Method<Cluster, bool(const std::function<bool()>&, Duration)>>(&Cluster::run_until));
static_assert(has_type<Method<Cluster, void(Duration, std::function<void()>)>>(&Cluster::at));
static_assert(has_type<Method<Cluster, std::uint64_t()>>(&Cluster::random));
static_assert(has_type<Method<Cluster, bool(Duration)>>(&Cluster::start));
static_assert(has_type<Method<Cluster, bool(std::uint64_t) const>>(&Cluster::running));
static_assert(has_type<Method<Cluster, void(std::uint64_t)>>(&Cluster::stop));
static_assert(has_type<Method<Cluster, void(std::uint64_t)>>(&Cluster::kill));
static_assert(has_type<Method<Cluster, void(std::uint64_t)>>(&Cluster::cut_power));
static_assert(has_type<Method<Cluster, void(std::uint64_t)>>(&Cluster::restart));
static_assert(has_type<Method<Cluster, void(std::uint64_t, Duration)>>(&Cluster::pause));
static_assert(has_type<Method<Cluster, void(std::uint64_t, std::uint64_t)>>(&Cluster::cut));
static_assert(has_type<Method<Cluster, void(std::uint64_t, std::uint64_t)>>(&Cluster::heal));
static_assert(has_type<Method<Cluster, void(std::uint64_t)>>(&Cluster::isolate));
static_assert(has_type<Method<Cluster, void()>>(&Cluster::heal_all));
static_assert(has_overload<Method<Cluster, void()>>(&Cluster::begin_trouble));
static_assert(
    has_overload<Method<Cluster, kv::Result<void>(const Trouble&)>>(&Cluster::begin_trouble));
static_assert(has_type<Method<Cluster, void()>>(&Cluster::end_trouble));
static_assert(has_type<Method<Cluster, kv::KeyValue&(std::uint64_t)>>(&Cluster::node));
static_assert(
    has_type<Method<Cluster, kv::KeyValue(std::uint64_t, kv::Credentials)>>(&Cluster::node_as));
static_assert(
    has_type<Method<Cluster, void(std::uint64_t, kv::StringArg, kv::StringArg, kv::WriteOptions,
                                  kv::Callback<kv::PutResult>)>>(&Cluster::async_put));
static_assert(
    has_type<Method<Cluster, void(std::uint64_t, kv::StringArg, kv::WriteOptions,
                                  kv::Callback<kv::RemoveResult>)>>(&Cluster::async_remove));
static_assert(
    has_type<Method<Cluster, void(std::uint64_t, kv::WriteBatch, kv::WriteOptions,
                                  kv::Callback<kv::BatchResult>)>>(&Cluster::async_write));
static_assert(has_type<Method<Cluster, void(std::uint64_t, kv::StringArg, kv::ReadOptions,
                                            kv::Callback<kv::ReadResult>)>>(&Cluster::async_get));
static_assert(
    has_type<Method<Cluster, void(std::uint64_t, kv::ScanOptions, kv::Callback<kv::ScanResult>)>>(
        &Cluster::async_scan));
static_assert(
    has_type<Method<Cluster, kv::Result<kv::PutResult>(std::uint64_t, kv::StringArg, kv::StringArg,
                                                       kv::WriteOptions)>>(&Cluster::put));
static_assert(
    has_type<Method<Cluster, kv::Result<kv::RemoveResult>(std::uint64_t, kv::StringArg,
                                                          kv::WriteOptions)>>(&Cluster::remove));
static_assert(
    has_type<Method<Cluster, kv::Result<kv::BatchResult>(std::uint64_t, kv::WriteBatch,
                                                         kv::WriteOptions)>>(&Cluster::write));
static_assert(
    has_type<Method<Cluster, kv::Result<kv::ReadResult>(std::uint64_t, kv::StringArg,
                                                        kv::ReadOptions)>>(&Cluster::get));
static_assert(has_type<Method<Cluster, kv::Result<kv::ScanResult>(std::uint64_t, kv::ScanOptions)>>(
    &Cluster::scan));
static_assert(has_type<Method<Cluster, bool()>>(&Cluster::converged));
static_assert(
    has_type<Method<Cluster, const std::vector<std::string>&() const>>(&Cluster::failures));
static_assert(has_type<Method<Cluster, std::uint64_t() const>>(&Cluster::trace_hash));
static_assert(has_type<Method<Cluster, std::string() const>>(&Cluster::recent_log));

}  // namespace cairn::sim
