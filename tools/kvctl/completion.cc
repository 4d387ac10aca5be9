// Shell completion, made from the table of verbs.
#include "tools/lib/settings/completion.h"
#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {
namespace {

std::string flags_of(const std::vector<Setting>& settings) {
  std::string out;
  for (const Setting& setting : settings) out += " --" + setting.name;
  return out;
}

/// "--file|--data-dir|…": flags behind which a file or directory stands.
std::string path_flags() {
  std::string out = "--file|--token-file";
  for (const Verb& verb : verbs()) {
    for (const Setting& setting : verb.settings) {
      using Kind = Setting::Kind;
      const bool path = setting.kind == Kind::kPath || setting.kind == Kind::kPaths;
      if (path && setting.name != "file") out += "|--" + setting.name;
    }
  }
  return out;
}

std::string verb_names() {
  std::string out;
  for (const Verb& verb : verbs()) out += verb.name + " ";
  return out + "completion help";
}

std::string bash() {
  std::string out =
      "# bash completion for kvctl: source <(kvctl completion bash)\n"
      "_kvctl() {\n"
      "  local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD-1]} verb='' w\n"
      "  for w in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
      "    case $w in " +
      [] {
        std::string names;
        for (const Verb& verb : verbs()) names += verb.name + "|";
        return names + "completion|help";
      }() +
      ") verb=$w; break ;; esac\n"
      "  done\n"
      "  case $before in\n"
      "    --output) COMPREPLY=($(compgen -W 'table json raw' -- \"$word\")); return ;;\n"
      "    --consistency) COMPREPLY=($(compgen -W 'linearizable lease causal bounded eventual' -- "
      "\"$word\")); "
      "return "
      ";;\n"
      "    " +
      path_flags() +
      ") COMPREPLY=($(compgen -f -- \"$word\")); return ;;\n"
      "  esac\n"
      "  local words='" +
      verb_names() + flags_of(common_settings()) +
      "'\n"
      "  case $verb in\n";
  for (const Verb& verb : verbs()) {
    out += "    " + verb.name + ") words='" + flags_of(settings_of(verb)) + "' ;;\n";
  }
  out +=
      "    completion) words='bash zsh' ;;\n"
      "    help) words='" +
      verb_names() +
      "' ;;\n"
      "  esac\n"
      "  COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n"
      "}\n"
      "complete -o default -F _kvctl kvctl\n";
  return out;
}

}  // namespace

std::string completion(const std::string& shell) {
  if (shell == "bash") return bash();
  if (shell == "zsh") return zsh_completion("kvctl", bash());
  return "";
}

}  // namespace cairn::tools::ctl
