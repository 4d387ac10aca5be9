// Lines for a reader that may stop reading: a terminal after Ctrl-S, a full pipe, a log shipper
// that hangs.
//
//   LineSink sink(STDERR_FILENO);
//   sink.write("ready node=1\n");   // returns at once, whatever the reader does
//
// The descriptor stays in blocking mode and a thread of the sink waits in write(): O_NONBLOCK would
// be a property of the open file, which a terminal's or a parent's other processes share.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

namespace cairn::tools {

class LineSink {
 public:
  /// Formats the line that stands where `lost` lines are missing, with its line end.
  using GapLine = std::function<std::string(std::uint64_t lost)>;

  /// Lines that wait for the reader take at most `bytes_max` bytes of memory; the newest line is
  /// always kept. The descriptor stays the caller's and must stay open for the process's life.
  explicit LineSink(int descriptor, std::size_t bytes_max = std::size_t{1} << 20);
  /// Gives the reader a second to take what is left, then gives up.
  ~LineSink();
  LineSink(const LineSink&) = delete;
  LineSink& operator=(const LineSink&) = delete;

  /// Queues one line, with its line end, and never waits. Where there is no room the oldest lines
  /// are dropped; the reader is told how many once it reads again. Any thread.
  void write(std::string line);

  /// Waits until all lines are written, but for `timeout` at most, and returns false if some are
  /// not. Once a call has timed out, the next calls return at once until the reader reads again.
  bool flush(std::chrono::milliseconds timeout);

  /// Lines that no reader will ever see, since the beginning: for a metric. Any thread.
  [[nodiscard]] std::uint64_t lost() const;

  /// Replaces the plain text "N lines were lost here: …" by a line in the log's own format.
  void set_gap_line(GapLine gap_line);

 private:
  struct State;
  const std::shared_ptr<State> state_;  // shared with the thread, which may outlive the sink
  std::thread thread_;                  // guarded by the state's mutex; made by the first line
};

}  // namespace cairn::tools
