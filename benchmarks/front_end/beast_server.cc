// A plain server of Beast and Asio on one thread, which gives every request the answer of /livez.
// It is the baseline for Cairn's connection layer. Usage: beast_server PORT
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <memory>
#include <string>
#include <utility>

namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using Tcp = asio::ip::tcp;
using Socket = Tcp::socket::rebind_executor<asio::io_context::executor_type>::other;

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  explicit Connection(Socket socket) : socket_(std::move(socket)) {
    socket_.set_option(Tcp::no_delay(true));
    response_.set(beast::http::field::date, "Thu, 01 Jan 2026 00:00:00 GMT");
    response_.set(beast::http::field::cache_control, "no-store");
    response_.set(beast::http::field::content_type, "application/json");
    response_.body() = "{\"status\":\"ok\"}\n";
    response_.prepare_payload();
  }

  void read() {
    request_ = {};
    beast::http::async_read(socket_, buffer_, request_,
                            [self = shared_from_this()](auto error, auto) {
                              if (!error) self->write();
                            });
  }
  void write() {
    beast::http::async_write(socket_, response_, [self = shared_from_this()](auto error, auto) {
      if (!error) self->read();
    });
  }

 private:
  Socket socket_;
  beast::flat_buffer buffer_;
  beast::http::request<beast::http::empty_body> request_;
  beast::http::response<beast::http::string_body> response_;
};

void accept_next(asio::io_context& loop, Tcp::acceptor& acceptor) {
  acceptor.async_accept(loop, [&](auto error, Socket socket) {
    if (!error) std::make_shared<Connection>(std::move(socket))->read();
    accept_next(loop, acceptor);
  });
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  asio::io_context loop(1);
  const auto port = static_cast<asio::ip::port_type>(std::stoi(argv[1]));
  Tcp::acceptor acceptor(loop, {asio::ip::address_v4::loopback(), port});
  accept_next(loop, acceptor);
  loop.run();
}
