#include "kv/store/host/audit_writer.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "kv/store/audit/audit_log.h"
#include "kv/store/audit/auditor.h"
#include "kv/store/host/audit_sinks.h"

namespace cairn::kv {

AuditWriter::AuditWriter() = default;
AuditWriter::~AuditWriter() = default;

Result<void> AuditWriter::open(const Options& options, net::AsioLoop& loop, std::string thread_name,
                               wal::ThreadExecutor::OnBroken broken) {
  if (options.audit.log.empty()) return {};
  auto sink = open_audit_sink(options.audit, options.data_dir);
  if (!sink) return sink.error();
  sink_ = std::move(*sink);
  const std::string doubt = doubt_about_audit_file(options.audit.log);
  if (!doubt.empty() && options.log)
    options.log({LogLine::Level::kWarning, doubt, "audit_file_name", options.node_id});
  thread_ = std::make_unique<wal::ThreadExecutor>(std::move(thread_name), std::move(broken));
  log_ =
      std::make_unique<AuditLog>(AuditSeams{&loop, &loop, thread_.get(), sink_.get(), options.log},
                                 options.audit, std::max<std::uint64_t>(options.node_id, 1));
  auditor_ = std::make_unique<Auditor>(*log_, options);
  return {};
}

void AuditWriter::reopen(const Options& options) {
  if (!log_) return;
  thread_->post([this, &options] {
    const std::string failure = sink_->reopen();
    if (!options.log) return;
    if (failure.empty())
      options.log({LogLine::Level::kInfo, "the audit log was opened again", "audit_reopened",
                   options.node_id});
    else
      options.log({LogLine::Level::kWarning, "the audit log cannot be opened again: " + failure,
                   "audit_reopen_failed", options.node_id});
  });
}

void AuditWriter::close() {
  if (!log_) return;
  // Closing writes the last lines, which can raise SIGPIPE or SIGXFSZ and so end the process. Do it
  // on the audit log's own thread, which blocks those signals.
  thread_->post([this] { log_->close(); });
  thread_->stop(wal::ThreadExecutor::Queued::kFinish);
}

void AuditWriter::add_metrics(std::vector<Sample>& out) const {
  if (log_) log_->add_metrics(out);
}

}  // namespace cairn::kv
