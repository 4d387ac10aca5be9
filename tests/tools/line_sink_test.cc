#include "tools/lib/output/line_sink.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <string>

namespace cairn::tools {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kLong{30};  // a test that works never waits for so long

/// A pipe whose reader may stop: nothing is read but by read().
class Pipe {
 public:
  Pipe() {
    EXPECT_EQ(::pipe2(ends_.data(), O_CLOEXEC), 0);
    EXPECT_GT(::fcntl(writer(), F_SETPIPE_SZ, 4096), 0);
  }
  ~Pipe() {
    close_reader();
    ::close(writer());
  }
  Pipe(const Pipe&) = delete;
  Pipe& operator=(const Pipe&) = delete;

  [[nodiscard]] int writer() const { return ends_[1]; }
  void close_reader() {
    if (ends_[0] >= 0) ::close(ends_[0]);
    ends_[0] = -1;
  }
  /// Returns once the writer has begun, and reads nothing.
  [[nodiscard]] bool wait_for_bytes() const {
    pollfd readable{ends_[0], POLLIN, 0};
    return ::poll(&readable, 1, static_cast<int>(milliseconds(kLong).count())) == 1;
  }
  /// All that comes up to and with `end`.
  std::string read_until(const std::string& end) {
    std::string text;
    std::array<char, 4096> piece{};
    while (!text.ends_with(end)) {
      const ssize_t n = ::read(ends_[0], piece.data(), piece.size());
      if (n <= 0) return text + "(no more)";
      text.append(piece.data(), static_cast<std::size_t>(n));
    }
    return text;
  }

 private:
  std::array<int, 2> ends_{-1, -1};
};

TEST(LineSink, AReaderGetsEveryLineInOrder) {
  Pipe pipe;
  LineSink sink(pipe.writer());
  std::string all;
  for (int i = 0; i < 100; ++i) {
    sink.write("line " + std::to_string(i) + "\n");
    all += "line " + std::to_string(i) + "\n";
  }
  EXPECT_EQ(pipe.read_until("line 99\n"), all);
  EXPECT_TRUE(sink.flush(kLong));
  EXPECT_EQ(sink.lost(), 0u);
}

TEST(LineSink, AStuckReaderCostsLinesAndIsToldHowMany) {
  Pipe pipe;
  LineSink sink(pipe.writer(), 2000);
  // The sink's thread must be stuck before the first line is lost. One that wakes later takes a
  // line from the middle, and rightly tells of two gaps.
  const std::string more_than_fits(100'000, 'x');
  sink.write(more_than_fits);
  ASSERT_TRUE(pipe.wait_for_bytes());
  std::string kept;  // 222 lines of 9 bytes have room
  for (int i = 100; i < 1000; ++i) {
    const std::string line = "line " + std::to_string(i) + "\n";
    sink.write(line);
    if (i >= 1000 - 222) kept += line;
  }
  EXPECT_FALSE(sink.flush(milliseconds{1}));
  EXPECT_EQ(sink.lost(), 678u);

  EXPECT_EQ(pipe.read_until("line 999\n").substr(more_than_fits.size()),
            "678 lines were lost here: nobody read them in time\n" + kept);
  EXPECT_EQ(sink.lost(), 678u);
}

TEST(LineSink, TheGapIsToldInTheLogsOwnFormat) {
  Pipe pipe;
  LineSink sink(pipe.writer(), 1);
  sink.set_gap_line([](std::uint64_t lost) { return "{\"lost\":" + std::to_string(lost) + "}\n"; });
  sink.write(std::string(4096, 'x'));
  ASSERT_TRUE(sink.flush(kLong));
  for (int i = 0; i < 5; ++i) sink.write("a\n");
  sink.write("last\n");
  EXPECT_NE(pipe.read_until("last\n").find("{\"lost\":"), std::string::npos);
}

TEST(LineSink, AReaderThatIsGoneEndsNothing) {
  Pipe pipe;
  pipe.close_reader();
  LineSink sink(pipe.writer());
  sink.write("a\n");  // SIGPIPE would end this program
  sink.write("b\n");
  EXPECT_TRUE(sink.flush(kLong));
  EXPECT_EQ(sink.lost(), 2u);
}

TEST(LineSink, OnlyOneCallerTimesOut) {
  Pipe pipe;
  LineSink sink(pipe.writer());
  sink.write(std::string(5000, 'x'));
  EXPECT_FALSE(sink.flush(milliseconds{1}));
  const auto asked = std::chrono::steady_clock::now();
  EXPECT_FALSE(sink.flush(kLong));
  EXPECT_LT(std::chrono::steady_clock::now() - asked, kLong / 2);
  sink.write("end\n");
  EXPECT_TRUE(pipe.read_until("end\n").ends_with("xend\n"));
  EXPECT_TRUE(sink.flush(kLong));
}

}  // namespace
}  // namespace cairn::tools
