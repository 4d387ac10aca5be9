// kvctl health: the probe for a container or a pod, where there is no curl or no plain HTTP.
#include <chrono>
#include <iterator>
#include <string>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/client/http_client.h"
#include "tools/lib/settings/tls_flags.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::ctl {
namespace {

/// A node gives no reasons while access control is on, because the probe shows no token.
std::string why_unhealthy(const HttpResponse& response) {
  const auto answer = json_object(response.body);
  if (json_text(answer, "status") != "unavailable") {
    const Problem problem = parse_problem(response);
    return "refuses: " + problem.code + (problem.detail.empty() ? "" : ": " + problem.detail);
  }
  std::string reasons;
  for (const auto& reason : json_array(answer, "reasons"))
    if (reason.is_string())
      reasons += (reasons.empty() ? "" : "; ") + printable(reason.get_string());
  return "is not ready: " + (reasons.empty() ? "kvctl status says why" : reasons);
}

/// Asks each endpoint once, until one is well. Whoever probes does the repeating.
int check_health(const Context& context) {
  std::vector<Endpoint> nodes;
  auto wrong = parse_endpoints(context.settings.text("endpoints"), nodes);
  if (!wrong) wrong = secure_endpoints(context.settings, nodes);
  if (wrong) return fail(kUsage, *wrong);
  const bool live = context.settings.on("live");
  const HttpRequest request{"GET", live ? "/livez" : "/readyz", {}, ""};
  const auto timeout = context.settings.duration("timeout") / std::ssize(nodes);
  int status = kUnreachable;
  std::string troubles;
  for (const Endpoint& node : nodes) {
    HttpClient client(node);
    const Exchange got = client.send(request, std::chrono::steady_clock::now() + timeout);
    if (got.response && got.response->status == 200) {
      if (context.output == Output::kJson) return show(got.response->body);
      return show(live ? "alive\n" : "ready\n");
    }
    if (got.response) status = kRefused;
    troubles += (troubles.empty() ? "" : "; ") + node.url() + " ";
    troubles += got.response ? why_unhealthy(*got.response) : "cannot be reached: " + got.error;
  }
  return fail(status, troubles);
}

}  // namespace

Verb health_verb() {
  return {"health",
          "",
          "ask a node whether it serves, without a token; exit status 0 if it does",
          "kvctl health --timeout 3s\n  kvctl health --live",
          0,
          0,
          {switch_flag("live", "only ask whether its process answers")},
          check_health};
}

}  // namespace cairn::tools::ctl
