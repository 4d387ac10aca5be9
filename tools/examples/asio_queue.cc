// A durable job queue in an Asio program, whose workers are coroutines on its own io_context.
// A worker claims a job with a key on the program's lease, so the job comes back if the program
// dies. One transaction books the result and removes the job, so each job counts exactly once.
//
// usage: asio_queue DIRECTORY [CUSTOMER CENTS]...   adds these jobs, and works until Ctrl-C
#include <cairn/kv/async.h>
#include <cairn/kv/ordered_key.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <csignal>
#include <iomanip>
#include <iostream>
#include <sstream>

namespace asio = boost::asio;
using asio::use_awaitable;
using namespace cairn::kv;
using namespace std::chrono_literals;

const std::string kJobs = "{queue}/jobs/", kClaims = "{queue}/claims/";

/// Values are bytes, so a struct needs an encoding. JSON or Protocol Buffers would do as well.
struct Job {
  std::string customer;
  std::int64_t cents = 0;

  [[nodiscard]] std::string encode() const {
    std::ostringstream out;
    out << std::quoted(customer) << ' ' << cents;
    return out.str();
  }
  static Job decode(const std::string& bytes) {
    Job job;
    if (!(std::istringstream(bytes) >> std::quoted(job.customer) >> job.cents))
      throw std::runtime_error("a job is malformed");
    return job;
  }
};

asio::awaitable<void> submit(KeyValue& kv, const Job& job) {
  const auto append = [&job](Transaction& t) -> Result<void> {
    const std::int64_t number = t.number("submitted") + 1;
    t.put("submitted", number).put(OrderedKey(kJobs).add(number), job.encode());
    return {};
  };
  (co_await async_try_transact(kv, append, use_awaitable)).value();
}

asio::awaitable<void> do_job(KeyValue& kv, const Item& item, Revision receipt) {
  const Job job = Job::decode(item.value);
  asio::steady_timer slow_work(co_await asio::this_coro::executor, 20ms);
  co_await slow_work.async_wait(use_awaitable);

  const std::string claim = kClaims + item.key.substr(kJobs.size());
  const Compare is_ours{.key = claim, .field = Compare::Field::kCreateRevision, .number = receipt};
  const Txn book{.conditions = {is_ours, Compare::revision_is(item.key, item.mod_revision)},
                 .then = {TxnOp::add("billed/" + job.customer, job.cents), TxnOp::remove(item.key),
                          TxnOp::remove(claim)}};
  const TxnResult booked = (co_await async_txn(kv, book, use_awaitable)).value();
  if (booked.succeeded) {
    std::cout << job.customer << " owes " << booked.results[0].number << std::endl;
  } else {  // The job may have been rewritten, and must not stay claimed.
    const Txn release{.conditions = {is_ours}, .then = {TxnOp::remove(claim)}};
    (co_await async_txn(kv, release, use_awaitable)).value();
  }
}

/// Does one job after another. After a stop it finishes the job that it has begun.
asio::awaitable<void> work(KeyValue& kv, LeaseId lease, const std::stop_token& stop) {
  Txn claim{.then = {TxnOp::claim(kJobs, kClaims, {.lease = lease})}};
  while (!stop.stop_requested()) {
    const TxnResult claimed = (co_await async_txn(kv, claim, use_awaitable)).value();
    const TxnOpResult& found = claimed.results[0];
    claim.then[0].start = found.next.value_or("");  // It is set behind very many claimed jobs.
    if (!found.items.empty()) co_await do_job(kv, found.items[0], claimed.revision);
    if (!found.items.empty() || found.next) continue;
    // The watch begins at the claim's revision, so that no change falls between the two.
    const WatchOptions queue{.prefix = "{queue}/", .after = claimed.revision};
    Watch changes = (co_await async_watch(kv, queue, use_awaitable)).value();
    const auto changed = co_await async_next(changes, {.stop = stop}, use_awaitable);
    if (!changed && changed.error() != Errc::kCancelled) throw Exception(changed.error());
  }
}

asio::awaitable<void> serve(Store& store, std::vector<Job> jobs, std::stop_token stop) {
  using asio::experimental::awaitable_operators::operator&&;
  (co_await async_wait_ready(store, 1min, use_awaitable)).value();
  for (const Job& job : jobs) co_await submit(store, job);
  HeldLease lease = (co_await async_hold_lease(store, {.ttl = 5s}, use_awaitable)).value();
  co_await (work(store, lease.id(), stop) && work(store, lease.id(), stop));
  (co_await async_revoke(lease, use_awaitable)).value();  // The destructor would block the thread.
}

int main(int argc, char** argv) try {
  if (argc % 2 != 0) throw std::runtime_error("usage: asio_queue DIRECTORY [CUSTOMER CENTS]...");
  std::vector<Job> jobs;
  for (int i = 2; i < argc; i += 2) jobs.push_back({argv[i], std::stoll(argv[i + 1])});

  Store store = Store::open({.data_dir = argv[1]}).value();  // It outlives the coroutines.
  asio::io_context context;
  std::stop_source stop;
  asio::signal_set signals(context, SIGINT, SIGTERM);
  signals.async_wait([&stop](const boost::system::error_code&, int) { stop.request_stop(); });
  asio::co_spawn(context, serve(store, jobs, stop.get_token()),
                 [](const std::exception_ptr& failure) {
                   if (failure) std::rethrow_exception(failure);
                 });
  context.run();
  const auto left = store.scan({.prefix = kJobs, .count_only = true}).value().count;
  std::cout << "stopped with " << left << " jobs left\n";
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
