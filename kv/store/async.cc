#include "cairn/kv/async.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/system_executor.hpp>

#include "kv/store/host/store_loop.h"

namespace cairn::kv {

boost::asio::any_io_executor loop_executor(const Store& store) {
  // Without a loop a handler that names no executor of its own runs where its answer is given.
  if (!loop_runs(store)) return boost::asio::system_executor();
  return loop_of(store).context().get_executor();
}

}  // namespace cairn::kv
