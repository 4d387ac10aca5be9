// A call takes each of Asio's kinds of completion token, and completes it.
#include <cairn/kv/async.h>

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/append.hpp>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/bind_allocator.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/consign.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/io_context_strand.hpp>
#include <boost/asio/prepend.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdio>

namespace {

namespace asio = boost::asio;
using namespace cairn;
using Put = kv::Result<kv::PutResult>;

std::atomic<int> unanswered{0};

void note(const Put& put) {
  if (put) --unanswered;
}

template <class Token>
auto put_with(kv::Store& store, Token token) {
  ++unanswered;
  return kv::async_put(store, "k", "v", std::move(token));
}

asio::awaitable<void> await_puts(kv::Store& store) {
  note(co_await put_with(store, asio::use_awaitable));
  note(std::get<0>(co_await put_with(store, asio::as_tuple(asio::use_awaitable))));
}

}  // namespace

int main() {
  asio::io_context context;
  asio::cancellation_signal signal;
  boost::system::error_code unused;
  auto opened = kv::Store::open({.storage = kv::Storage::kMemory});
  if (!opened) return 1;
  kv::Store& store = *opened;
  const auto handler = [](const Put& put) { note(put); };
  using Erased = asio::any_completion_handler<void(Put)>;

  put_with(store, handler);
  put_with(store, &note);
  put_with(store, Erased(handler));
  put_with(store, Erased(asio::bind_executor(context, handler)));
  put_with(store, asio::bind_executor(asio::make_strand(context), handler));
  put_with(store, asio::bind_executor(asio::io_context::strand(context), handler));
  put_with(store, asio::bind_allocator(std::allocator<char>(), handler));
  put_with(store, asio::bind_cancellation_slot(signal.slot(), handler));
  put_with(store, asio::append([](const Put& put, int) { note(put); }, 1));
  put_with(store, asio::prepend([](int, const Put& put) { note(put); }, 1));
  put_with(store, asio::consign(handler, std::make_unique<int>()));
  put_with(store, asio::redirect_error(handler, unused));
  put_with(store, asio::deferred)(handler);
  kv::async_put(store, "k", "v", asio::detached);
  note(put_with(store, asio::use_future).get());
  asio::co_spawn(context, await_puts(store), asio::detached);
  context.run();
  store.stop();
  std::printf("%d calls have not succeeded\n", unanswered.load());
  return unanswered == 0 ? 0 : 1;
}
