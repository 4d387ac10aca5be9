// A Transaction as an HTTP request to Cairn or to etcd's JSON gateway, and what its answer means.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

/// `host` is the endpoint's "Host: …\r\n".
void append_cairn_txn(std::string& out, const Transaction& txn, std::string_view host);
void append_etcd_txn(std::string& out, const Transaction& txn, std::string_view host);
/// These two are the steps of a job. `value` is that of the job's successor.
void append_claim(std::string& out, const Work& work, std::string_view host);
void append_finish(std::string& out, const Work& work, const Operation& finish,
                   std::string_view value, std::string_view host);

/// `body` is that of an answer with status 200.
[[nodiscard]] Outcome judge_cairn_txn(const Transaction& txn, std::string_view body);
[[nodiscard]] Outcome judge_etcd_txn(const Transaction& txn, std::string_view body);
[[nodiscard]] Outcome judge_job(const Work& work, std::string_view body);

/// Returns the first member called "revision" in a JSON text, quoted or not; 0 if there is none.
[[nodiscard]] std::uint64_t find_revision(std::string_view json);

}  // namespace cairn::tools::bench
