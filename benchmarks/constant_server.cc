// What the load generator is measured against: a server that does nothing. It has one thread, and
// answers each request without a body with the same bytes, in one write for all of one read.
//
//   constant_server 23080 &
//   kvbench --endpoints http://127.0.0.1:23080 --workload get --no-load --clients 64 --duration 10s
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <exception>
#include <format>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::string_view kBody =
    R"({"key":"k000000000000042","value":"0123456789abcdef","create_revision":1,)"
    R"("mod_revision":1,"version":1})";

class Client : public std::enable_shared_from_this<Client> {
 public:
  Client(tcp::socket socket, std::string_view answer)
      : socket_(std::move(socket)), answer_(answer) {
    socket_.set_option(tcp::no_delay(true));
  }

  void read() {
    socket_.async_read_some(asio::buffer(in_),
                            [self = shared_from_this()](error_code error, std::size_t bytes) {
                              if (!error) self->answer({self->in_.data(), bytes});
                            });
  }

 private:
  void answer(std::string_view bytes) {
    constexpr std::string_view kEnd = "\r\n\r\n";
    out_.clear();
    for (const char c : bytes) {
      matched_ = c == kEnd[matched_] ? matched_ + 1 : static_cast<std::size_t>(c == '\r');
      if (matched_ < kEnd.size()) continue;
      matched_ = 0;
      out_ += answer_;
    }
    error_code error;
    asio::write(socket_, asio::buffer(out_), error);
    if (!error) read();
  }

  tcp::socket socket_;
  std::string_view answer_;
  std::size_t matched_ = 0;  // bytes of the empty line that ends a request
  std::array<char, 4096> in_{};
  std::string out_;
};

void accept(tcp::acceptor& acceptor, std::string_view answer) {
  acceptor.async_accept([&acceptor, answer](error_code error, tcp::socket socket) {
    if (!error) std::make_shared<Client>(std::move(socket), answer)->read();
    accept(acceptor, answer);
  });
}

}  // namespace

int main(int argc, char** argv) try {
  const auto port = static_cast<asio::ip::port_type>(std::stoi(argc == 2 ? argv[1] : ""));
  const std::string answer = std::format(
      "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{}",
      kBody.size(), kBody);
  asio::io_context context(1);
  tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), port});
  accept(acceptor, answer);
  context.run();
} catch (const std::exception& error) {
  std::cerr << "error: constant_server PORT, which must be free: " << error.what() << '\n';
  return 2;
}
