// --check serializable: can the transactions that appended to lists and read them be put in one
// order that agrees with what they read and with real time?
//
// Every appended element is unique, so a list tells the order of the appends that made it, and a
// read tells which of them it saw (Kingsbury and Alvaro, "Elle", 2020). That gives the dependencies
// between transactions. A cycle among them is an anomaly, named after Adya (1999).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

namespace cairn::tools::bench {

using ListElement = std::uint32_t;

/// Appends `appended` to the list or, if that is 0, reads the whole list.
struct ListStep {
  std::uint32_t list = 0;
  ListElement appended = 0;
  std::vector<ListElement> read{};
};

enum class Fate : std::uint8_t { kCommitted, kAborted, kUnknown };

struct ListTransaction {
  std::vector<ListStep> steps{};
  std::int64_t asked = 0;
  std::int64_t answered = 0;  // it came before every transaction that was asked later than this
  Fate fate = Fate::kCommitted;
};

/// `name` is empty if nothing was found. Otherwise it is G0, G1a, G1b, G1c, G-single or G2, with
/// "-realtime" if the cycle needs the order of time, or "incompatible-order" or "garbage".
struct Anomaly {
  std::string name{};
  std::string why{};
};

class ListHistory {
 public:
  /// Transactions are numbered from 0 in the order of these calls, which need not be that of time.
  void add(const ListTransaction& transaction);
  [[nodiscard]] std::size_t size() const { return spans_.size(); }
  [[nodiscard]] Anomaly check() const;

 private:
  class Dependencies;

  struct Span {
    std::int64_t asked = 0;
    std::int64_t answered = 0;
    Fate fate = Fate::kCommitted;
  };
  /// Reads of one list are prefixes of each other, so only the longest is kept whole.
  struct Read {
    std::uint32_t transaction = 0;
    std::uint32_t list = 0;
    std::uint32_t length = 0;
  };
  struct Append {
    std::uint32_t transaction = 0;
    std::uint32_t list = 0;
    ListElement element = 0;
    bool intermediate = false;  // its transaction appended to the same list again
  };

  void add_read(std::uint32_t transaction, const ListStep& step);

  std::vector<Span> spans_;
  std::vector<Read> reads_;
  std::vector<Append> appends_;
  std::unordered_map<std::uint32_t, std::vector<ListElement>> longest_;
  Anomaly incompatible_;
};

}  // namespace cairn::tools::bench
