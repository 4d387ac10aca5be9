#include "tools/bench/options/repeated_flags.h"

#include <cstddef>
#include <map>
#include <utility>

namespace cairn::tools::bench {

std::optional<std::string> take_repeated_flags(const Settings& settings,
                                               std::vector<std::string>& arguments,
                                               RepeatedFlags& flags) {
  const std::map<std::string, std::vector<std::string>*> lists{
      {"-H", &flags.headers},
      {"--header", &flags.headers},
      {"-P", &flags.property_files},
      {"--properties", &flags.property_files},
      {"-p", &flags.properties}};
  std::vector<std::string> others;
  for (std::size_t at = 0; at < arguments.size(); ++at) {
    const std::string& word = arguments[at];
    const bool is_long = word.starts_with("--"), is_last = at + 1 == arguments.size();
    const std::string flag = word.substr(0, is_long ? word.find('=') : 2);
    if (const auto list = lists.find(flag); list == lists.end()) {
      others.push_back(word);
      if (!is_last && settings.words_of_flag(word) == 2) others.push_back(arguments[++at]);
    } else if (word != flag) {  // as in --header=VALUE or -HVALUE
      list->second->push_back(word.substr(flag.size() + (is_long ? 1 : 0)));
    } else if (is_last || settings.words_of_flag(arguments[at + 1]) != 0) {
      return flag + " needs a value; see --help";
    } else {
      list->second->push_back(arguments[++at]);
    }
  }
  arguments = std::move(others);
  return std::nullopt;
}

}  // namespace cairn::tools::bench
