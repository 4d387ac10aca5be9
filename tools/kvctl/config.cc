// kvctl config: shows and changes the settings of all nodes, and their versions.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/near_name.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

using ConfigObjects = std::vector<boost::json::object>;

/// The settings file takes a flag's dashes too.
std::string config_key(std::string name) {
  std::ranges::replace(name, '-', '_');
  return name;
}

ConfigObjects config_objects(const boost::json::object& outer, const char* name) {
  ConfigObjects all;
  for (const auto& element : json_array(outer, name))
    if (element.is_object()) all.push_back(element.get_object());
  return all;
}

std::uint64_t newest_config_version(const HttpResponse& response) {
  const ConfigObjects versions = config_objects(json_object(response.body), "versions");
  return versions.empty() ? 0 : json_number(versions.front(), "version");
}

int get_config(const Context& context) {
  HttpResponse response;
  if (int status = exchange(context, {"GET", "/v1/config", {}, ""}, response)) return status;
  const bool one = context.arguments.size() == 2;
  TextTable table({"NAME", "VALUE", "SOURCE"});
  std::vector<std::string> names;
  std::string lines;
  for (const auto& setting : config_objects(json_object(response.body), "settings")) {
    const std::string name = printable(json_text(setting, "name"));
    const std::string value = printable(json_text(setting, "value"));
    names.push_back(name);
    if (one && name != config_key(context.arguments[1])) continue;
    table.add({name, value, printable(json_text(setting, "source"))});
    lines += (lines.empty() ? "" : "\n") + name + '\t' + value;
    if (!one) continue;
    response.body = boost::json::serialize(setting);
    return show(context, response, value, table);
  }
  if (!one) return show(context, response, lines, table);
  return fail(kRefused, "the cluster has no such setting, see kvctl config get" +
                            did_you_mean(context.arguments[1], names));
}

/// `values` holds those of the version before, and afterwards those of this one.
std::string config_difference(std::map<std::string, std::string>& values,
                              const boost::json::object& version) {
  std::map<std::string, std::string> before = std::exchange(values, {});
  std::string text;
  for (const auto& one : config_objects(version, "values")) {
    const std::string name = json_text(one, "name"), value = json_text(one, "value");
    const auto earlier = before.extract(name);
    if (!earlier || earlier.mapped() != value) text += ", " + name + " = " + value;
    values[name] = value;
  }
  for (const auto& [name, value] : before) text += ", " + name + " unset";
  return printable(text.erase(0, 2));
}

int show_config_history(const Context& context) {
  HttpResponse response;
  if (int status = exchange(context, {"GET", "/v1/config/history", {}, ""}, response))
    return status;
  ConfigObjects versions = config_objects(json_object(response.body), "versions");
  std::ranges::reverse(versions);
  TextTable table({"VERSION", "WHEN", "WHO", "CHANGE"});
  std::map<std::string, std::string> values;
  std::string lines;
  for (const auto& version : versions) {
    if (json_number(version, "version") == 0) continue;
    const std::vector<std::string> row{json_text(version, "version"), json_text(version, "time"),
                                       printable(json_text(version, "author")),
                                       config_difference(values, version)};
    table.add(row);
    lines += (lines.empty() ? "" : "\n") + row[0] + '\t' + row[1] + '\t' + row[2] + '\t' + row[3];
  }
  return show(context, response, lines, table);
}

int post_config(const Context& context, const char* path, const boost::json::object& body) {
  const HttpRequest request{
      "POST", path, {{"Content-Type", "application/json"}}, boost::json::serialize(body)};
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const std::string version = std::to_string(newest_config_version(response));
  TextTable table({"VERSION", "CHANGED"});
  table.add({version, json_text(json_object(response.body), "changed")});
  return show(context, response, version, table);
}

/// The request names its version, so that a repeat does not go back twice.
int roll_config_back(const Context& context) {
  std::optional<std::uint64_t> version;
  if (context.arguments.size() == 2) {
    version = parse_number(context.arguments[1]);
    if (!version) return fail(kUsage, "a version is a number of kvctl config history, or 0");
  } else {
    HttpResponse response;
    if (int status = exchange(context, {"GET", "/v1/config", {}, ""}, response)) return status;
    const std::uint64_t present = newest_config_version(response);
    if (present == 0) return fail(kRefused, "the cluster's settings were never changed");
    version = present - 1;
  }
  return post_config(context, "/v1/config/rollback", {{"version", *version}});
}

int act_on_config(const Context& context) {
  const std::vector<std::string>& words = context.arguments;
  const std::string action = words.empty() ? "get" : words[0];
  if (action == "get" && words.size() <= 2) return get_config(context);
  if (action == "history" && words.size() == 1) return show_config_history(context);
  if (action == "rollback" && words.size() <= 2) return roll_config_back(context);
  boost::json::array list;
  for (std::size_t i = 1; action == "unset" && i < words.size(); ++i)
    list.emplace_back(config_key(words[i]));
  for (std::size_t i = 1; action == "set" && words.size() % 2 == 1 && i < words.size(); i += 2)
    list.emplace_back(boost::json::object{{"name", config_key(words[i])}, {"value", words[i + 1]}});
  if (!list.empty()) return post_config(context, "/v1/config", {{action, list}});
  return fail(kUsage,
              "config takes get [NAME], set NAME VALUE, unset NAME, history or rollback [VERSION]");
}

}  // namespace

Verb config_verb() {
  return {"config",
          "[get|set|unset|history|rollback] [WORD...]",
          "show and change the settings of all nodes while they run",
          "kvctl config set slow_request 250ms log_level debug\n"
          "  kvctl config get slow_request\n"
          "  kvctl config unset log_level\n"
          "  kvctl config history\n"
          "  kvctl config rollback 1",
          0,
          SIZE_MAX,
          {},
          act_on_config};
}

}  // namespace cairn::tools::ctl
