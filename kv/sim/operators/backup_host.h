// Runs a node's schedule of backups in virtual time, for one life of that node.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "kv/sim/world/random.h"
#include "kv/sim/world/world.h"
#include "kv/store/scheduled_backups/schedule.h"

namespace cairn::kv::sim {

class BackupHost final : public ScheduleSeams, public std::enable_shared_from_this<BackupHost> {
 public:
  /// `looked` runs whenever the schedule may have told its node something.
  BackupHost(World& world, NodeId id, std::function<BackupSpace()> space,
             std::function<void(Node&)> looked)
      : world_(world), id_(id), space_(std::move(space)), looked_(std::move(looked)) {}

  [[nodiscard]] bool lives() const { return world_.running(id_) && world_.life_of(id_) == life_; }
  [[nodiscard]] Schedule::State state() const { return schedule_.state(); }
  /// A step follows whatever the caller does with it.
  [[nodiscard]] Schedule& schedule() {
    step_within(kWakeTime);
    return schedule_;
  }

  wal::FileSystem& files() override { return world_.disk(id_); }
  BackupSpace space(const std::string& /*dir*/) override { return space_(); }
  std::string resolve(const std::string& dir) override { return dir; }
  void look(const std::function<void(Node&)>& task) override {
    task(world_.node(id_));
    looked_(world_.node(id_));
  }
  void post(std::function<void(Node&)> task) override {
    world_.call<bool>(id_, [task = std::move(task)](Node& node, const Callback<bool>& done) {
      task(node);
      done(true);
    });
  }
  void work(std::function<void()> task) override {
    const std::uint64_t longest = chance(chance_, 50) ? 1'500'000 : 40'000;
    later(Time(chance_.between(100, longest)), std::move(task));
  }
  Result<void> make_durable() override { return {}; }
  std::function<void()> waker() override {
    return [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->step_within(kWakeTime);
    };
  }

 private:
  static constexpr Time kWakeTime{50}, kPausedLook{20'000};

  void later(Time delay, std::function<void()> task) {
    world_.at(world_.now() + delay, [weak = weak_from_this(), task = std::move(task)] {
      const auto self = weak.lock();
      if (!self || !self->lives()) return;
      self->world_.is_paused(self->id_) ? self->later(kPausedLook, task) : task();
    });
  }

  void step_within(Time delay) {
    const Time due = world_.now() + delay;
    if (step_due_ <= due || state() == Schedule::State::kStopped) return;
    step_due_ = due;
    later(delay, [this, due] {
      if (step_due_ != due) return;
      step_due_ = Time::max();
      step_within(std::max(schedule_.step(world_.now() - began_), kWakeTime));
    });
  }

  World& world_;
  const NodeId id_;
  const std::function<BackupSpace()> space_;
  const std::function<void(Node&)> looked_;
  const LifeId life_ = world_.life_of(id_);
  const Time began_ = world_.now();
  raft::Random chance_ = world_.random("backup-work-" + std::to_string(life_));
  Time step_due_ = Time::max();
  Schedule schedule_{*this};
};

}  // namespace cairn::kv::sim
