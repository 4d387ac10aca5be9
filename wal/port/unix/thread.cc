#include <algorithm>
#include <memory>
#include <system_error>

#include "wal/port/threads.h"
#include "wal/process.h"

namespace cairn::port {
namespace {

constexpr std::size_t kStackBytesMin = 2u << 20;
constexpr std::size_t kNameBytesMax = 15;

struct Start {
  std::string name;
  std::function<void()> work;
};

void* run_thread(void* argument) noexcept {
  const std::unique_ptr<Start> start(static_cast<Start*>(argument));
  name_this_thread(start->name.c_str());
  start->work();
  return nullptr;
}

}  // namespace

Thread::Thread(std::string name, std::function<void()> work) {
  name.resize(std::min(name.size(), kNameBytesMax));
  auto start = std::make_unique<Start>(Start{std::move(name), std::move(work)});
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  std::size_t stack_bytes = 0;
  ::pthread_attr_getstacksize(&attributes, &stack_bytes);
  if (stack_bytes < kStackBytesMin) ::pthread_attr_setstacksize(&attributes, kStackBytesMin);
  const wal::BlockedSignals for_the_thread;
  pthread_t handle{};
  const int error = ::pthread_create(&handle, &attributes, run_thread, start.get());
  ::pthread_attr_destroy(&attributes);
  if (error != 0) throw std::system_error(error, std::generic_category());
  [[maybe_unused]] const Start* const owned_by_the_thread = start.release();
  handle_ = handle;
}

Thread& Thread::operator=(Thread&& other) noexcept {
  join();
  handle_ = std::exchange(other.handle_, std::nullopt);
  return *this;
}

void Thread::join() noexcept {
  if (const auto handle = std::exchange(handle_, std::nullopt)) ::pthread_join(*handle, nullptr);
}

void Thread::detach() noexcept {
  if (const auto handle = std::exchange(handle_, std::nullopt)) ::pthread_detach(*handle);
}

}  // namespace cairn::port
