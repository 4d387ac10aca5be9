// The checker of --check serializable on model-labelled histories, and on serial ones.
#include "tools/bench/workloads/list_history.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

namespace cairn::tools::bench {
namespace {

constexpr std::uint32_t kX = 1, kY = 2;

ListStep append_to(std::uint32_t list, ListElement element) {
  return {list, element};
}
ListStep read_of(std::uint32_t list, std::vector<ListElement> elements) {
  return {list, 0, std::move(elements)};
}
/// All of these overlap in time.
ListTransaction concurrent(std::vector<ListStep> steps, Fate fate = Fate::kCommitted) {
  return {std::move(steps), 0, 10, fate};
}
ListTransaction afterwards(std::vector<ListStep> steps) {
  return {std::move(steps), 11, 12};
}

Anomaly anomaly_in(const std::vector<ListTransaction>& transactions) {
  ListHistory history;
  for (const ListTransaction& transaction : transactions) history.add(transaction);
  return history.check();
}

TEST(ListHistory, WritesInOppositeOrders_AreG0) {
  const Anomaly found = anomaly_in({concurrent({append_to(kX, 1), append_to(kY, 2)}),
                                    concurrent({append_to(kX, 3), append_to(kY, 4)}),
                                    afterwards({read_of(kX, {1, 3}), read_of(kY, {4, 2})})});
  EXPECT_EQ(found.name, "G0");
  EXPECT_EQ(found.why, "T0 appended before T1; T1 appended before T0");
}

TEST(ListHistory, ReadOfAFailedWrite_IsG1a) {
  EXPECT_EQ(
      anomaly_in({concurrent({append_to(kX, 1)}, Fate::kAborted), concurrent({read_of(kX, {1})})})
          .name,
      "G1a");
}

TEST(ListHistory, ReadOfHalfATransactionsAppends_IsG1b) {
  EXPECT_EQ(
      anomaly_in({concurrent({append_to(kX, 1), append_to(kX, 2)}), concurrent({read_of(kX, {1})})})
          .name,
      "G1b");
}

TEST(ListHistory, TransactionsThatReadEachOther_AreG1c) {
  EXPECT_EQ(anomaly_in({concurrent({append_to(kX, 1), read_of(kY, {2})}),
                        concurrent({append_to(kY, 2), read_of(kX, {1})})})
                .name,
            "G1c");
}

TEST(ListHistory, ReadSkewAndALostUpdate_AreGSingle) {
  EXPECT_EQ(anomaly_in({concurrent({append_to(kX, 1), append_to(kY, 2)}),
                        concurrent({read_of(kX, {1}), read_of(kY, {})})})
                .name,
            "G-single");
  EXPECT_EQ(
      anomaly_in({concurrent({read_of(kX, {}), append_to(kX, 1)}),
                  concurrent({read_of(kX, {}), append_to(kX, 2)}), concurrent({read_of(kX, {2})})})
          .name,
      "G-single");
}

TEST(ListHistory, WriteSkewAndALongFork_AreG2) {
  EXPECT_EQ(anomaly_in({concurrent({read_of(kX, {}), append_to(kY, 1)}),
                        concurrent({read_of(kY, {}), append_to(kX, 2)})})
                .name,
            "G2");
  EXPECT_EQ(anomaly_in({concurrent({append_to(kX, 1)}), concurrent({append_to(kY, 2)}),
                        concurrent({read_of(kX, {1}), read_of(kY, {})}),
                        concurrent({read_of(kX, {}), read_of(kY, {2})})})
                .name,
            "G2");
}

TEST(ListHistory, StaleRead_IsAnAnomalyOnlyByRealTime) {
  const ListTransaction write = concurrent({append_to(kX, 1)});
  EXPECT_EQ(anomaly_in({write, concurrent({read_of(kX, {})})}).name, "");
  const Anomaly found = anomaly_in({write, afterwards({read_of(kX, {})})});
  EXPECT_EQ(found.name, "G-single-realtime");
  EXPECT_EQ(found.why, "T0 ended before the start of T1; T1 did not see the append of T0");
}

TEST(ListHistory, ListsThatNoAppendsExplain_AreFound) {
  const ListTransaction writes = concurrent({append_to(kX, 1), append_to(kX, 2)});
  EXPECT_EQ(
      anomaly_in({writes, concurrent({read_of(kX, {1, 2})}), concurrent({read_of(kX, {2})})}).name,
      "incompatible-order");
  for (const ListStep& read : {read_of(kX, {1, 1}), read_of(kX, {9}), read_of(kY, {1, 2})})
    EXPECT_EQ(anomaly_in({writes, concurrent({read})}).name, "garbage");
}

TEST(ListHistory, WriteOfUnknownFate_MayComeLateOrNeverButNotByHalves) {
  const ListTransaction unknown = concurrent({append_to(kX, 1), append_to(kY, 2)}, Fate::kUnknown);
  const ListTransaction unseen = afterwards({read_of(kX, {})});
  EXPECT_EQ(anomaly_in({unknown, unseen}).name, "");
  EXPECT_EQ(anomaly_in({unknown, unseen, {{read_of(kX, {1})}, 20, 21}}).name, "");
  EXPECT_EQ(anomaly_in({unknown, afterwards({read_of(kX, {1}), read_of(kY, {})})}).name,
            "G-single");
}

TEST(ListHistory, SerialHistoriesToldInAnyOrder_HaveNoAnomaly) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    std::mt19937_64 random(seed);
    const auto blur = [&] { return static_cast<std::int64_t>(random() % 8); };
    std::map<std::uint32_t, std::vector<ListElement>> lists;
    std::vector<ListTransaction> transactions;
    ListElement last = 0;
    for (std::int64_t now = 0; now < 100; ++now) {
      ListTransaction next{{}, now - blur(), now + blur(), static_cast<Fate>(random() % 3)};
      auto after = lists;
      for (int step = 0; step < 3; ++step) {
        const auto list = static_cast<std::uint32_t>(random() % 5);
        const bool appends = random() % 2 == 0;
        next.steps.push_back(appends ? append_to(list, ++last) : read_of(list, after[list]));
        if (appends) after[list].push_back(last);
      }
      // What an aborted or unknown transaction read of its own appends was never there.
      const bool happens =
          next.fate == Fate::kCommitted || (next.fate == Fate::kUnknown && blur() < 4);
      if (happens)
        lists = after;
      else
        std::erase_if(next.steps, [](const ListStep& step) { return step.appended == 0; });
      transactions.push_back(next);
    }
    std::shuffle(transactions.begin(), transactions.end(), random);
    const Anomaly found = anomaly_in(transactions);
    EXPECT_EQ(found.name, "") << "seed " << seed << ": " << found.why;
  }
}

}  // namespace
}  // namespace cairn::tools::bench
