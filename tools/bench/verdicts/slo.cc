#include "tools/bench/verdicts/slo.h"

#include <algorithm>
#include <cmath>

#include "http/text/quantities.h"
#include "tools/bench/text/text.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

using ClauseKind = Clause::What;
using Relation = Clause::Relation;

// Accepts "max", "mean", and percentiles with or without a point: "p99.9", "p999", "p9999".
bool read_quantile(std::string_view name, Clause& clause) {
  if (name == "max") {
    clause.share = 1;
  } else if (name == "mean") {
    clause.share = -1;
  } else if (name.starts_with("p") && name.size() > 1) {
    const std::string_view digits = name.substr(1);
    auto percent = parse_decimal(digits);
    if (!percent) return false;
    if (digits.find('.') == digits.npos && digits.size() > 2) {
      if (digits[0] != '9') return false;
      for (std::size_t i = 2; i < digits.size(); ++i) *percent /= 10;
    }
    if (*percent <= 0 || *percent >= 100) return false;
    clause.share = *percent / 100;
  } else {
    return false;
  }
  clause.what = ClauseKind::kQuantile;
  return true;
}

bool read_name(std::string_view name, Clause& clause) {
  if (name == "errors") {
    clause.what = ClauseKind::kErrors;
  } else if (name == "error-rate") {
    clause.what = ClauseKind::kErrorRate;
  } else if (name == "rate") {
    clause.what = ClauseKind::kRate;
  } else if (name == "gap") {
    clause.what = ClauseKind::kGap;
  } else {
    return read_quantile(name, clause);
  }
  return true;
}

std::optional<double> read_bound(std::string_view text, ClauseKind what) {
  switch (what) {
    case ClauseKind::kQuantile:
    case ClauseKind::kGap:
      return parse_latency(text);
    case ClauseKind::kErrorRate: {
      if (!text.ends_with('%')) return std::nullopt;
      const auto percent = parse_decimal(text.substr(0, text.size() - 1));
      return percent ? std::optional<double>(*percent / 100) : std::nullopt;
    }
    default:
      return parse_scaled(text);
  }
}

bool parse_clause(const std::string& text, Clause& clause) {
  clause.text = text;
  if (text == "linearizable" || text == "verified") {
    clause.what = text == "verified" ? ClauseKind::kVerified : ClauseKind::kLinearizable;
    return true;
  }
  const auto at = text.find_first_of("<=>");
  if (at == text.npos || !read_name(std::string_view(text).substr(0, at), clause)) return false;
  std::string_view rest = std::string_view(text).substr(at);
  const bool or_equal = rest.size() > 1 && rest[0] != '=' && rest[1] == '=';
  if (rest[0] == '=') {
    clause.relation = Relation::kEqual;
  } else if (rest[0] == '<') {
    clause.relation = or_equal ? Relation::kAtMost : Relation::kLess;
  } else {
    clause.relation = or_equal ? Relation::kAtLeast : Relation::kMore;
  }
  rest.remove_prefix(or_equal ? 2 : 1);
  const auto bound = read_bound(rest, clause.what);
  if (!bound) return false;
  clause.bound = *bound;
  return true;
}

bool holds(Relation relation, double found, double bound) {
  switch (relation) {
    case Relation::kLess:
      return found < bound;
    case Relation::kAtMost:
      return found <= bound;
    case Relation::kEqual:
      return found == bound;
    case Relation::kAtLeast:
      return found >= bound;
    case Relation::kMore:
      break;
  }
  return found > bound;
}

// Of all operations: one that failed after a long wait was waited for, and one that was never sent
// is slower than all others.
double quantile_of(const Tally& tally, double share) {
  Histogram all = tally.latency;
  all.merge(tally.failing);
  if (tally.not_sent > 0) {
    share *= 1 + static_cast<double>(tally.not_sent) / static_cast<double>(all.count());
    if (share < 0 || share > 1) return HUGE_VAL;
  }
  if (share < 0) return all.mean();
  return static_cast<double>(share >= 1 ? all.max() : all.quantile(share));
}

std::string found_word(const std::optional<bool>& finding) {
  return !finding ? "not looked at" : *finding ? "yes" : "no";
}

}  // namespace

std::optional<double> parse_latency(std::string_view text) {
  const auto exact = http::read_duration(text);
  if (!exact) return std::nullopt;
  return static_cast<double>(exact->milliseconds) * 1e6 +
         static_cast<double>(exact->picoseconds) / 1e3;
}

std::string format_latency(double nanoseconds) {
  if (nanoseconds < 1e6) return fixed(nanoseconds / 1e3, nanoseconds < 1e4 ? 1 : 0) + " us";
  if (nanoseconds < 1e9) return fixed(nanoseconds / 1e6, nanoseconds < 1e7 ? 2 : 1) + " ms";
  return fixed(nanoseconds / 1e9, 2) + " s";
}

std::optional<std::string> parse_slo(std::string_view text, std::vector<Clause>& clauses) {
  for (const std::string& part : split_list(text)) {
    Clause clause;
    if (!parse_clause(part, clause)) {
      return "\"" + part +
             "\" is no clause such as p99<5ms, p99.9<=20ms, max<1s, errors=0, error-rate<0.1%, "
             "rate>20000, gap<500ms, linearizable or verified";
    }
    clauses.push_back(std::move(clause));
  }
  return std::nullopt;
}

ClauseVerdict judge(const Clause& clause, const Tally& tally, const Findings& findings) {
  const auto errors = static_cast<double>(tally.errors + tally.not_sent);
  const auto all = static_cast<double>(tally.operations + tally.not_sent);
  const std::string unsent = std::to_string(tally.not_sent) + " never sent";
  double found = 0;
  ClauseVerdict verdict{clause.text, "", false};
  switch (clause.what) {
    case ClauseKind::kLinearizable:
    case ClauseKind::kVerified: {
      const auto& finding =
          clause.what == ClauseKind::kVerified ? findings.verified : findings.linearizable;
      verdict.found = found_word(finding);
      verdict.met = finding.value_or(false);
      return verdict;
    }
    case ClauseKind::kQuantile:
      if (tally.latency.count() == 0) {
        verdict.found = "no operation ended well";
        return verdict;
      }
      found = quantile_of(tally, clause.share);
      verdict.found = std::isinf(found) ? unsent : format_latency(found);
      break;
    case ClauseKind::kGap:
      found = 1e6 * static_cast<double>(tally.longest_write_gap().length.count());
      verdict.found = format_latency(found);
      break;
    case ClauseKind::kErrors:
      found = errors;
      verdict.found = fixed(found, 0) + (tally.not_sent > 0 ? ", with " + unsent : "");
      break;
    case ClauseKind::kErrorRate:
      found = all > 0 ? errors / all : 0;
      verdict.found = fixed(100 * found, 3) + "%" + (tally.not_sent > 0 ? ", with " + unsent : "");
      break;
    case ClauseKind::kRate:
      found = tally.per_second();
      verdict.found = fixed(found, 0) + " a second";
      break;
  }
  verdict.figure = found;
  verdict.met = holds(clause.relation, found, clause.bound);
  return verdict;
}

std::uint64_t answers_needed(const Clause& clause) {
  constexpr double kAnswersMin = 10, kAnswersMax = 1e15;
  if (clause.what != ClauseKind::kQuantile && clause.what != ClauseKind::kErrorRate) return 0;
  const double beyond = clause.what == ClauseKind::kErrorRate ? clause.bound : 1 - clause.share;
  return static_cast<std::uint64_t>(
      std::clamp(beyond > 0 ? std::round(1 / beyond) : 0, kAnswersMin, kAnswersMax));
}

std::uint64_t answers_for_capacity(const std::vector<Clause>& targets) {
  std::uint64_t needed = 100;
  for (const Clause& clause : targets) needed = std::max(needed, answers_needed(clause));
  return needed;
}

bool asks_for(const std::vector<Clause>& clauses, Clause::What what) {
  return std::any_of(clauses.begin(), clauses.end(),
                     [what](const Clause& clause) { return clause.what == what; });
}

}  // namespace cairn::tools::bench
