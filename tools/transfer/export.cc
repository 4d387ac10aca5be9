#include "tools/transfer/export.h"

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "tools/lib/output/console.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::transfer {
namespace {

constexpr int kExportAttemptsMax = 5;
constexpr std::size_t kRememberedLeasesMax = 100'000;

class Exporter {
 public:
  Exporter(Session& session, const ExportOptions& options)
      : session_(session), options_(options), query_("prefix=" + percent_encode(options.prefix)) {}

  Export run() {
    ttls_unknown_until_ = session_.ttls_unknown_until();
    if (options_.past.empty()) return until_whole(query_);
    const auto first = session_.get("/v1/kv?" + query_ + "&limit=1&keys_only&" + options_.past);
    return until_whole(query_ + "&revision=" + json_text(first, "revision"));
  }

 private:
  Export until_whole(const std::string& query) {
    for (int attempt = 1;; ++attempt) {
      if (auto whole = read_once(query)) return std::move(*whole);
      if (attempt == kExportAttemptsMax)
        throw Failure(
            "the nodes keep losing the snapshot of the list. Run it again when they are stable, or "
            "turn on history and give --at");
      say("the nodes have lost the snapshot of the list, as after a restart; the export starts "
          "again");
    }
  }

  /// Returns nothing if the list has left its moment.
  std::optional<Export> read_once(const std::string& query) {
    Listing listing(session_, query);
    ProgressLine progress("exported");
    Export result;
    std::string line;
    for (;; listing.pop()) {
      StoredItem* const item = listing.peek();
      if (listing.is_filtered()) note_filter();
      if (listing.has_moved() && !listing.is_filtered()) return std::nullopt;
      if (item == nullptr) break;
      if (item->lease == 0 && item->revision <= ttls_unknown_until_) ++result.unknown_ttls;
      if (item->lease != 0) item->ttl_ms = time_left_of(item->lease);
      line.clear();
      append_export_line(line, *item);
      result.lines.append(line);
      if (++result.keys % 256 == 0) progress.show(result.lines.size(), 0);
    }
    result.revision = listing.revision();
    return result;
  }

  void note_filter() {
    if (!options_.allow_partial)
      throw Failure(
          "forbidden: your rights hide a part of this prefix. Name a prefix that you may read, or "
          "give --allow-partial");
    if (!std::exchange(told_of_filter_, true))
      say("warning: keys that you may not read are left out, and the parts between them are read "
          "from separate snapshots");
  }

  /// Returns 0 if the user may not know.
  std::uint64_t time_left_of(std::uint64_t lease) {
    if (const auto known = leases_.find(lease); known != leases_.end()) return known->second;
    if (leases_.size() == kRememberedLeasesMax) leases_.clear();
    try {
      return leases_[lease] =
                 milliseconds_of(session_.get("/v1/leases/" + std::to_string(lease)), "remaining");
    } catch (const RequestFailure& failure) {
      if (failure.code() == "lease_not_found") return leases_[lease] = 1;
      if (failure.code() != "forbidden") throw;
    }
    if (!std::exchange(told_of_leases_, true))
      say("warning: you may not look at some leases, so their keys are exported without a ttl");
    return leases_[lease] = 0;
  }

  Session& session_;
  const ExportOptions& options_;
  std::string query_;
  std::uint64_t ttls_unknown_until_ = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> leases_;
  bool told_of_filter_ = false, told_of_leases_ = false;
};

}  // namespace

Export read_export(Session& session, const ExportOptions& options) {
  return Exporter(session, options).run();
}

}  // namespace cairn::tools::transfer
