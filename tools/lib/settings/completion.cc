#include "tools/lib/settings/completion.h"

namespace cairn::tools {

std::string zsh_completion(const std::string& program, const std::string& bash) {
  const std::string function = "_" + program;
  return "#compdef " + program + "\n# zsh completion for " + program + ": source <(" + program +
         " completion zsh)\n"
         "autoload -U +X compinit bashcompinit\n"
         "(( $+functions[compdef] )) || compinit\n"
         "bashcompinit\n" +
         bash +
         // Found by its name: the first call has only defined what completes.
         "if [ \"${funcstack[1]}\" = " + function + " ]; then _bash_complete -F " + function +
         "; fi\n";
}

}  // namespace cairn::tools
