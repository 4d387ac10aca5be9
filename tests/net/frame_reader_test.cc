#include "net/wire/frame_reader.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

namespace cairn::net {
namespace {

std::string sealed_frame(FrameDoor door, std::uint32_t payload_bytes) {
  std::string frame(kFrameHeaderBytes + payload_bytes, static_cast<char>(payload_bytes / 8));
  const FrameType type = door == FrameDoor::kPeer ? FrameType::kReply : FrameType::kClientAnswer;
  seal_frame({.type = type, .from = 1, .to = 2, .payload_bytes = payload_bytes}, frame.data());
  return frame;
}

/// Feeds `bytes` in reads of at most `step` bytes, and returns the frames that come out.
std::vector<std::string> feed(FrameReader& reader, std::string_view bytes, std::size_t step) {
  std::vector<std::string> frames;
  while (!bytes.empty() && reader.fault() == nullptr) {
    const auto space = reader.space();
    const std::size_t count = bytes.copy(space.data(), std::min(step, space.size()));
    bytes.remove_prefix(count);
    reader.commit(count);
    while (const auto frame = reader.next()) {
      EXPECT_EQ(reinterpret_cast<std::uintptr_t>(frame->bytes.data()) % 8, 0u);
      frames.emplace_back(frame->bytes);
    }
  }
  return frames;
}

TEST(FrameReader, Frames_AroundEveryBufferSize_ComeOutWholeHoweverTheyAreRead) {
  for (const FrameDoor door : {FrameDoor::kPeer, FrameDoor::kClient}) {
    std::vector<std::string> frames;
    std::string bytes;
    for (const std::uint32_t size : {56, 8192, 65'536, 131'072, 600'000, 56, 200'000})
      for (const std::uint32_t less : {56, 48, 40})
        bytes += frames.emplace_back(sealed_frame(door, size - less));
    for (const std::size_t step : {47, 4096, 70'001, 1 << 30}) {
      FrameReader reader(door, 1 << 20);
      EXPECT_TRUE(feed(reader, bytes, step) == frames) << "in reads of " << step;
    }
  }
}

TEST(FrameReader, LargeFrame_GetsItsRoomAtOnceFromAPeer_NotFromAClient) {
  const auto room_after_beginning = [](FrameDoor door) {
    FrameReader reader(door, 8 << 20);
    feed(reader, sealed_frame(door, 4 << 20).substr(0, 100'000), 100'000);
    return reader.space().size();
  };
  EXPECT_GT(room_after_beginning(FrameDoor::kPeer), 4'000'000u);
  EXPECT_LT(room_after_beginning(FrameDoor::kClient), 100'000u);
}

TEST(FrameReader, Fault_IsNamed_AfterTheFramesBeforeIt) {
  const std::string good = sealed_frame(FrameDoor::kPeer, 8);
  const auto fault_of = [&good](const std::string& bad) {
    FrameReader reader(FrameDoor::kPeer, 1000);
    EXPECT_EQ(feed(reader, good + bad + good, 10'000), std::vector{good});
    return reader.fault();
  };
  EXPECT_STREQ(fault_of(std::string(48, 'x')), "garbage");
  EXPECT_STREQ(fault_of(good.substr(0, 48) + "tampered"), "checksum");
  EXPECT_STREQ(fault_of(sealed_frame(FrameDoor::kPeer, 1000)), "too_large");
  EXPECT_STREQ(fault_of(sealed_frame(FrameDoor::kClient, 8)), "wrong_door");
}

}  // namespace
}  // namespace cairn::net
