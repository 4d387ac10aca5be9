// kvctl in pieces: a table of verbs, and what a verb gets to work with.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/lib/client/cluster_client.h"
#include "tools/lib/output/console.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools::ctl {

enum Exit { kDone = 0, kRefused = 1, kUsage = 2, kUnreachable = 3 };

enum class Output { kTable, kJson, kRaw };

struct Context {
  const Settings& settings;
  const std::vector<std::string>& arguments;  // without the verb
  Output output;
  ClusterClient& client;
};

struct Verb {
  std::string name;
  std::string arguments;  // "KEY VALUE"
  std::string summary;
  std::string example;
  std::size_t arguments_min = 0;
  std::size_t arguments_max = 0;
  std::vector<Setting> settings;  // besides the common ones
  std::function<int(const Context&)> run;
  bool takes_value = false;  // behind its first argument, and any word but a flag of kvctl
  int usage_status = kUsage;
};

[[nodiscard]] const std::vector<Verb>& verbs();
[[nodiscard]] std::vector<Setting> common_settings();
/// Returns the verb's own settings and the common ones.
[[nodiscard]] std::vector<Setting> settings_of(const Verb& verb);
[[nodiscard]] std::string completion(const std::string& shell);

[[nodiscard]] Verb put_verb();
[[nodiscard]] Verb get_verb();
[[nodiscard]] Verb del_verb();
[[nodiscard]] Verb scan_verb();
[[nodiscard]] Verb ls_verb();
[[nodiscard]] Verb cluster_verb();
[[nodiscard]] Verb ring_verb();
[[nodiscard]] Verb backup_verb();
[[nodiscard]] Verb restore_verb();
[[nodiscard]] Verb verify_verb();
[[nodiscard]] Verb recover_verb();
[[nodiscard]] Verb wal_verb();
[[nodiscard]] Verb member_verb();
[[nodiscard]] Verb leader_verb();
[[nodiscard]] Verb replicas_verb();
[[nodiscard]] Verb partitions_verb();
[[nodiscard]] Verb diff_verb();
[[nodiscard]] Verb heal_verb();
[[nodiscard]] Verb status_verb();
[[nodiscard]] Verb health_verb();
[[nodiscard]] Verb drain_verb();
[[nodiscard]] Verb log_level_verb();
[[nodiscard]] Verb compact_verb();
[[nodiscard]] Verb txn_verb();
[[nodiscard]] Verb history_verb();
[[nodiscard]] Verb etcd_verb();
[[nodiscard]] Verb undo_verb();
[[nodiscard]] Verb export_verb();
[[nodiscard]] Verb import_verb();
[[nodiscard]] Verb watch_verb();
[[nodiscard]] Verb lease_verb();
[[nodiscard]] Verb lock_verb();
[[nodiscard]] Verb locks_verb();
[[nodiscard]] Verb du_verb();
[[nodiscard]] Verb quota_verb();
[[nodiscard]] Verb config_verb();
[[nodiscard]] Verb cert_verb();
[[nodiscard]] Verb auth_verb();

/// kvctl verify of a backup: a file, a pipe, or "-" for stdin.
int verify_backup(const Context& context);

/// Sends; an answer below 400 is put into `response`. Otherwise says what went wrong and gives the
/// exit status.
[[nodiscard]] int exchange(const Context& context, const HttpRequest& request,
                           HttpResponse& response);
/// These are its two steps. The first reports no error.
[[nodiscard]] Answer fetch_answer(const Context& context, const HttpRequest& request);
[[nodiscard]] int accept_answer(Answer answer, HttpResponse& response);
/// Returns what a node's refusal means, for people.
[[nodiscard]] std::string refusal_text(const HttpResponse& response);

/// A request target with its query.
class Target {
 public:
  explicit Target(std::string path) : text_(std::move(path)) {}
  /// An empty value is sent as well; bytes are encoded.
  Target& with(std::string_view name, std::string_view value);
  Target& with_flag(std::string_view name);
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  std::string text_;
  char next_ = '?';
};

}  // namespace cairn::tools::ctl
