#include "tools/transfer/etcd_import.h"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "kv/command/util/count_text.h"
#include "tools/lib/output/console.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/etcd_changes.h"
#include "tools/transfer/etcd_client.h"
#include "tools/transfer/etcd_leases.h"

namespace cairn::tools::transfer {
namespace {

using namespace std::chrono_literals;

bool will_pass(const RequestFailure& failure) {
  return failure.answer.kind != Answer::Kind::kResponse ||
         parse_problem(failure.answer.response).retryable;
}

/// Tells the user how far the import is: at each turn for better or worse, but not too often.
class FollowReport {
 public:
  void at(std::int64_t applied, std::int64_t source, std::uint64_t events) {
    const auto now = std::chrono::steady_clock::now();
    if (applied >= source) caught_up_at_ = now;
    const bool has_news = troubled_ || applied != told_;
    if (applied >= source && has_news && (troubled_ || now >= told_at_ + 2s)) {
      say("caught up with the source at revision " + std::to_string(applied) +
          "; changes since the copy: " + std::to_string(events));
      told_ = applied;
      told_at_ = now;
      troubled_ = false;
    } else if (now >= caught_up_at_ + 5s && now >= told_at_ + 5s) {
      say("behind the source: at revision " + std::to_string(applied) + " of " +
          std::to_string(source));
      told_at_ = now;
      troubled_ = true;
    }
  }

  void trouble(const std::string& what) {
    if (!std::exchange(troubled_, true)) say("warning: " + what + "; trying again");
  }

 private:
  std::int64_t told_ = -1;
  bool troubled_ = false;
  std::chrono::steady_clock::time_point told_at_{};
  std::chrono::steady_clock::time_point caught_up_at_ = std::chrono::steady_clock::now();
};

class GrpcEtcdImport final : public EtcdImport {
 public:
  GrpcEtcdImport(EtcdAccess access, Session& session, StagingOptions naming)
      : access_(std::move(access)),
        source_(access_),
        session_(session),
        naming_(std::move(naming)) {}

  void refuse_loop(const std::string& written) override {
    if (!written.starts_with(access_.prefix) && !access_.prefix.starts_with(written)) return;
    (void)source_.revision();  // Its answer names the source's cluster.
    if (format_id(source_.cluster()) == json_text(session_.get("/v1/cluster"), "cluster_id"))
      throw Failure(
          "the source is the target cluster itself, so --follow would copy its own writes for "
          "ever. Check --from and --endpoints (nothing was written)");
  }

  SourceReport read(const RecordSink& sink) override {
    copied_ = scan(reread_at_, [&sink](wire::KeyValue& item) {
      sink({.key = std::move(item.key),
            .value = std::move(item.value),
            .lease = static_cast<std::uint64_t>(item.lease)});
    });
    if (is_in_doubt() && !source_has(copied_))
      throw Failure(
          "the source was put back to an earlier state during the copy. Run the import again");
    return {.format = Format::kEtcd};
  }

  void prepare(Plan& plan) override {
    rise_above(copied_.revision);
    if (naming_.leased != LeasedKeys::kOnLeases) return;
    if (!leases_) leases_.emplace(source_, session_);
    leases_->compare_with_source();
    plan.translate_leases([this](const Record& record) { return leases_->copy_for(record); });
  }

  void finish() override {
    if (!leases_) return;
    leases_->renew_all();
    if (leases_->take_loss())
      throw Failure(
          "a lease has expired in the cluster and taken keys along; run the import again");
    say("leases that were copied, and begin their ttl now: " + std::to_string(leases_->count()));
  }

  void follow(const std::function<void()>& copy_again, bool prunes,
              const std::function<bool()>& should_stop) override {
    say("following the source. To switch: stop its writers, then press Ctrl-C here");
    start_feed();
    for (bool stops = false;
         !stops || source_revision_ < 0 || feed_->applied() < source_revision_;) {
      if (!stops && should_stop()) {
        stops = true;
        source_revision_ = -1;
      }
      try {
        if (needs_copy_) recopy(copy_again);
        follow_for_a_moment(stops, prunes);
      } catch (const EtcdFailure& failure) {
        has_failed_ = true;
        if (failure.status == wire::errors::kCompacted)
          start_over("the source has compacted changes that were not yet applied", prunes);
        else
          bear(failure.what(), failure.is_transient(), stops);
      } catch (const RequestFailure& failure) {
        if (failure.code() == "lease_not_found") {
          recover_from_lost_lease();
          continue;
        }
        if (!will_pass(failure)) throw;
        bear("the cluster does not take the changes now", true, stops);
      }
    }
    rise_above(feed_->applied());
    say("stopped; the cluster has all of the source's changes up to revision " +
        std::to_string(feed_->applied()));
  }

 private:
  /// Visits the keys of a revision, or with 0 of the present one.
  ChangeFeed::State scan(std::int64_t revision, const std::function<void(wire::KeyValue&)>& visit) {
    constexpr std::size_t kPageBytes = 8u << 20;
    constexpr std::size_t kPageKeysMax = 10'000;
    wire::RangeRequest request = source_.all_keys();
    request.limit = 32;
    request.revision = revision;
    KeysDigest digest;
    for (bool more = true; more;) {
      wire::RangeResponse page = read_page(request);
      if (digest.count == 0) checked_connection_ = source_.connections();
      if (request.revision == 0) {
        request.revision = page.header.revision;
        say("the source has " + kv::count_text(page.count, "key") + " at revision " +
            std::to_string(request.revision));
      }
      more = page.more;
      if (more && (page.kvs.empty() || page.kvs.back().key < request.key))
        throw source_.failure({wire::Code::kInternal, "its pages of keys do not advance"});
      if (more) request.key = page.kvs.back().key + '\0';
      std::size_t bytes = 1;
      for (wire::KeyValue& item : page.kvs) {
        bytes += item.key.size() + item.value.size();
        digest.add(item);
        visit(item);
      }
      const std::size_t keys = page.kvs.size();
      request.limit = static_cast<std::int64_t>(
          std::clamp<std::size_t>(std::min(keys * kPageBytes / bytes, keys * 4), 1, kPageKeysMax));
    }
    return {request.revision, digest};
  }

  /// Says whether a connection has broken, so that the source may have been restored meanwhile.
  [[nodiscard]] bool is_in_doubt() const {
    return has_failed_ || source_.connections() != checked_connection_;
  }

  /// A restored source may have its old id and have passed its old revision, so only its keys tell.
  bool source_has(const ChangeFeed::State& state) {
    const bool has_it = scan(state.revision, [](wire::KeyValue&) {}).keys == state.keys;
    has_failed_ = false;
    return has_it;
  }

  wire::RangeResponse read_page(wire::RangeRequest& request) {
    for (;; request.limit = (request.limit + 3) / 4) {
      try {
        return source_.ask<wire::RangeResponse>(wire::Method::kRange, request);
      } catch (const EtcdFailure& failure) {
        if (failure.status.code != wire::Code::kResourceExhausted || request.limit == 1) throw;
      }
    }
  }

  /// A write in a branch that never runs changes nothing, but shows the revision of a write.
  std::uint64_t revision_of_a_write() {
    std::string body = R"({"else":[{)";
    append_json_member(body, "delete", naming_.within + "import");
    const std::string answer = session_.send(
        {"POST",
         "/v1/txn",
         {{"Idempotency-Key", random_idempotency_key()}, {"Content-Type", "application/json"}},
         body + "}]}"});
    return json_number(json_object(answer), "revision");
  }

  /// Clients that remember a revision of the source must never see a lower one. The cluster's
  /// revisions follow its clock, so a small lead of the source passes by waiting.
  void rise_above(std::int64_t revision) {
    constexpr std::uint64_t kRevisionsPerSecond = 1000u << 13;
    const auto deadline = std::chrono::steady_clock::now() + 90s;
    const auto theirs = static_cast<std::uint64_t>(revision);
    for (std::uint64_t ours = 0; (ours = revision_of_a_write()) <= theirs;) {
      const std::chrono::seconds lead((theirs - ours) / kRevisionsPerSecond + 1);
      if (lead > 60s || std::chrono::steady_clock::now() > deadline)
        throw Failure(
            "the source's revision " + std::to_string(theirs) + " is above the cluster's " +
            std::to_string(ours) +
            ", so clients would see revisions go back. Check the nodes' clocks, or import "
            "a dump (etcdctl get '' --prefix -w json) and restart all clients");
      say("waiting " + std::to_string(lead.count()) + " s for revisions above the source's");
      std::this_thread::sleep_for(lead);
    }
  }

  void start_feed() {
    feed_.emplace(access_, source_.cluster(), session_, naming_, *leases_, copied_);
  }

  void recopy(const std::function<void()>& copy_again) {
    leases_->forget();
    has_failed_ = false;
    copy_again();
    needs_copy_ = false;
    start_feed();
  }

  /// After the signal to stop, the source's revision is read once more and then stays the goal.
  void follow_for_a_moment(bool stops, bool prunes) {
    if (!stops || source_revision_ < 0 || is_in_doubt()) {
      leases_->compare_with_source();
      const std::int64_t present = source_.revision();
      if (present < feed_->newest() ||
          (is_in_doubt() && !source_has({feed_->applied(), feed_->applied_keys()})))
        return start_over("the source was put back to an earlier state", prunes);
      source_revision_ = present;
    }
    const std::int64_t before = feed_->applied();
    if (before < source_revision_) feed_->apply_for(500ms, source_revision_);
    if (feed_->applied() == before && before < source_revision_) skip_other_keys();
    leases_->revoke_ended(feed_->applied());
    if (leases_->take_loss()) return recover_from_lost_lease();
    report_.at(feed_->applied(), source_revision_, feed_->events());
    if (!stops) feed_->apply_for(500ms, source_revision_);
  }

  void recover_from_lost_lease() {
    say("warning: a lease has expired in the cluster while it lives in the source; copying again");
    reread_at_ = feed_->applied();
    needs_copy_ = true;
    source_revision_ = -1;
  }

  /// The revisions that changed only keys outside the prefix give no event. Nothing is missing if
  /// no key is newer than the copy and none has gone. That read is costly, so it has long pauses.
  void skip_other_keys() {
    const auto began = std::chrono::steady_clock::now();
    if (!feed_->is_blind_to_progress() || began < next_skip_) return;
    wire::RangeRequest request = source_.all_keys();
    request.limit = 1;
    request.revision = source_revision_;
    request.keys_only = true;
    request.min_mod_revision = feed_->applied() + 1;
    try {
      const auto newer = source_.ask<wire::RangeResponse>(wire::Method::kRange, request);
      if (newer.kvs.empty() && newer.count == feed_->applied_keys().count)
        feed_->skip_to(source_revision_);
    } catch (const EtcdFailure& failure) {
      if (failure.status != wire::errors::kCompacted) throw;
      source_revision_ = -1;
    }
    const auto now = std::chrono::steady_clock::now();
    next_skip_ = now + std::min<std::chrono::nanoseconds>(10 * (now - began), access_.timeout / 2);
  }

  void start_over(const std::string& what, bool prunes) {
    if (!prunes)
      throw Failure(what + ", so deleted keys may be left over. Run the import again with --prune");
    say("warning: " + what + "; copying again");
    reread_at_ = 0;
    needs_copy_ = true;
    source_revision_ = -1;
  }

  void bear(const std::string& what, bool is_transient, bool stops) {
    if (!is_transient || stops)
      throw Failure(what + ". The cluster has the source's changes up to revision " +
                    std::to_string(feed_->applied()) + ", and there may be later ones");
    report_.trouble(what);
    std::this_thread::sleep_for(200ms);
  }

  const EtcdAccess access_;
  EtcdClient source_;
  Session& session_;
  const StagingOptions naming_;
  ChangeFeed::State copied_;           // by read()
  std::int64_t reread_at_ = 0;         // the revision that it reads next; 0: the present one
  std::int64_t source_revision_ = -1;  // as last seen; -1: it must be read again
  bool needs_copy_ = false;
  bool has_failed_ = false;  // since the source's keys were last compared
  std::uint64_t checked_connection_ = 0;
  std::chrono::steady_clock::time_point next_skip_{};
  FollowReport report_;
  std::optional<LeaseCopies> leases_;
  std::optional<ChangeFeed> feed_;
};

}  // namespace

std::unique_ptr<EtcdImport> open_etcd_import(EtcdAccess access, Session& session,
                                             const StagingOptions& staging) {
  return std::make_unique<GrpcEtcdImport>(std::move(access), session, staging);
}

}  // namespace cairn::tools::transfer
