#include "tools/bench/options/ycsb.h"

#include <algorithm>
#include <array>
#include <boost/beast/core/string.hpp>
#include <cmath>
#include <cstddef>
#include <initializer_list>
#include <map>
#include <memory>
#include <sstream>
#include <string_view>
#include <utility>

#include "tools/bench/text/text.h"
#include "tools/lib/output/console.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

using boost::beast::iequals;

constexpr std::size_t kPropertyFileBytesMax = 1u << 20;

bool is_proportion(const std::string& name) {
  const std::string end = "proportion";
  return name.size() >= end.size() && iequals(name.substr(name.size() - end.size()), end);
}

/// Each step takes the properties that it honours, so those that are left are not honoured.
class YcsbReader {
 public:
  using Wrong = std::optional<std::string>;

  explicit YcsbReader(Settings& settings) : settings_(settings) {}

  /// Reads the lines of a Java properties file. A later value replaces an earlier one.
  void add_lines(const std::string& text) {
    std::istringstream lines(text);
    for (std::string line, more; std::getline(lines, line);) {
      line = std::string(without_blanks(line));
      if (line.empty() || line[0] == '#' || line[0] == '!') continue;
      while (line.ends_with('\\') && std::getline(lines, more))
        line.replace(line.size() - 1, 1, without_blanks(more));
      const std::string name = line.substr(0, line.find_first_of("=: \t"));
      std::string_view value = without_blanks(std::string_view(line).substr(name.size()));
      if (value.starts_with('=') || value.starts_with(':')) value.remove_prefix(1);
      left_[std::string(unquoted(name))] = unquoted(value);
      // A value may be a password, so only the name is looked at.
      if (const auto look_alike = look_alike_in(name)) refuse(name, *look_alike);
    }
  }

  Wrong read(Options& options) {
    const std::size_t given = left_.size();
    Mix mix{"ycsb", {}, Distribution::kUniform, ""};
    // YCSB names a Java class, and go-ycsb calls the same workload "core".
    if (const std::string name = take("workload", "core");
        name != "core" && !name.ends_with("CoreWorkload"))
      return "the property workload: kvbench has only the operations of YCSB's CoreWorkload";
    read_mix(mix);
    read_records(mix);
    read_load(options);
    if (wrong_) return wrong_;
    if (left_.size() == given) return "-P and -p give no property of YCSB, such as recordcount";
    // A value may be the password of a database.
    for (const auto& [name, value] : left_)
      say("warning: kvbench cannot honour the property " + printable(name) + ", and ignores it");
    options.own_mix = std::make_shared<Mix>(mix);
    return std::nullopt;
  }

 private:
  std::string take(const std::string& name, const char* fallback = "") {
    auto found = left_.extract(name);
    return found ? std::move(found.mapped()) : fallback;
  }

  /// Takes a property only if it has the value that kvbench always has. Says whether it is gone.
  bool take_if(const std::string& name, std::string_view honoured) {
    const auto found = left_.find(name);
    if (found != left_.end() && iequals(found->second, honoured)) left_.erase(found);
    return !left_.contains(name);
  }

  std::uint64_t take_count(const std::string& name, const char* fallback) {
    const std::string text = take(name, fallback);
    const auto count = parse_number(text);
    if (count && *count <= INT64_MAX) return *count;
    refuse(name, "it must be a whole number" + typographic_in(text));
    return 0;
  }

  void refuse(const std::string& name, const std::string& why) {
    if (!wrong_) wrong_ = "the property " + printable(name) + ": " + why;
  }

  /// Gives the first of the flags its value, unless the command has one of them. `names` are the
  /// properties that the value comes from, for messages.
  void set(std::initializer_list<const char*> flags, const std::string& value,
           const std::string& names) {
    for (const char* flag : flags)
      if (settings_.given(flag) && settings_.where(flag).starts_with("--"))
        return say(settings_.where(flag) + " takes the place of the property " + names);
    if (auto wrong = settings_.replace(*flags.begin(), value, "the property " + names))
      refuse(names, *wrong);
  }

  /// As in YCSB, the proportions are weights, and need not add up to 1.
  void read_mix(Mix& mix) {
    // These are in the order of Kind, and have YCSB's defaults.
    constexpr std::array<std::pair<const char*, const char*>, 5> kProportions{
        {{"readproportion", "0.95"},
         {"updateproportion", "0.05"},
         {"insertproportion", "0"},
         {"scanproportion", "0"},
         {"readmodifywriteproportion", "0"}}};
    std::array<double, kProportions.size()> weights{};
    double total = 0;
    for (std::size_t i = 0; i < weights.size(); ++i) {
      const auto weight = parse_decimal(take(kProportions[i].first, kProportions[i].second));
      if (!weight || *weight > 1e9)
        return refuse(kProportions[i].first, "it must be a number, such as 0.5");
      total += weights[i] = *weight;
    }
    for (const auto& [name, value] : left_)
      if (is_proportion(name) && parse_decimal(value) != 0.0)
        return refuse(name, "kvbench has no such operation, so the mix would differ");
    if (total == 0) return refuse("readproportion", "it is 0, and so are all other proportions");
    double sum = 0;
    unsigned dealt = 0;
    for (std::size_t i = 0; i < weights.size(); ++i) {
      if (weights[i] == 0) continue;
      sum += weights[i];
      mix.per_mille[i] = static_cast<unsigned>(std::lround(1000 * sum / total)) - dealt;
      dealt += mix.per_mille[i];
      if (mix.per_mille[i] == 0 || weights[i] < 0.00099 * total)
        return refuse(kProportions[i].first, "kvbench has no share below 0.001 but 0");
    }
    say("the properties give " + text_of(mix));
  }

  /// A record is one value here, which is always read and written whole.
  void read_records(const Mix& mix) {
    if (left_.contains("recordcount")) set({"keys"}, take("recordcount"), "recordcount");
    if (left_.contains("requestdistribution"))
      set({"distribution"}, take("requestdistribution"), "requestdistribution");
    const std::uint64_t fields = std::min<std::uint64_t>(take_count("fieldcount", "10"), INT32_MAX);
    const std::uint64_t length =
        std::min<std::uint64_t>(take_count("fieldlength", "100"), INT32_MAX);
    set({"value-size"}, std::to_string(fields * length), "fieldcount times fieldlength");
    take_if("fieldlengthdistribution", "constant");
    take_if("readallfields", "true");
    take_if("writeallfields", "true");
    take_if("insertorder", "ordered");
    const std::string longest_scan = take("maxscanlength", "1000");
    const bool scans = mix.share(Kind::kScan) > 0;
    if (scans) set({"scan-length"}, longest_scan, "maxscanlength");
    for (const auto& [name, honoured] :
         {std::pair("minscanlength", "1"), std::pair("scanlengthdistribution", "uniform")})
      if (!take_if(name, honoured) && scans)
        refuse(name, "kvbench's scans ask for 1 to maxscanlength items, all equally often");
  }

  /// For YCSB, a limit of 0 is none. With both limits, a run ends at whichever comes first.
  void read_load(Options& options) {
    if (left_.contains("threadcount")) set({"clients"}, take("threadcount"), "threadcount");
    if (settings_.given("threads") && !settings_.given("clients"))
      say("warning: --threads sets kvbench's own threads; YCSB's threads are --clients here");
    if (const std::uint64_t rate = take_count("target", "0"))
      set({"rate", "ramp", "capacity"}, std::to_string(rate), "target");
    const std::uint64_t operations = take_count("operationcount", "0");
    if (operations != 0)
      set({"ops", "duration", "ramp", "capacity"}, std::to_string(operations), "operationcount");
    const std::uint64_t seconds = take_count("maxexecutiontime", "0");
    if (seconds == 0) return;
    if (seconds > kFlagDayMs / 1000) return refuse("maxexecutiontime", "it may be a day at most");
    if (settings_.given("ops"))
      options.phase.duration = std::chrono::seconds(seconds);
    else
      set({"duration", "ramp", "capacity"}, std::to_string(seconds) + "s", "maxexecutiontime");
  }

  Settings& settings_;
  std::map<std::string, std::string> left_;
  Wrong wrong_;  // the first mistake
};

}  // namespace

std::optional<std::string> read_ycsb_workload(const RepeatedFlags& flags, Settings& settings,
                                              Options& options) {
  if (flags.property_files.empty() && flags.properties.empty()) return std::nullopt;
  for (const char* other : {"workload", "reads", "fill"})
    if (settings.given(other))
      return "YCSB's properties and --" + std::string(other) + " contradict each other";
  YcsbReader reader(settings);
  for (const std::string& path : flags.property_files) {
    std::string why;
    auto bytes = read_file(path, kPropertyFileBytesMax, why);
    if (!bytes) return "-P: " + why;
    reader.add_lines(plain_file_text(std::move(*bytes)));
  }
  for (const std::string& line : flags.properties) reader.add_lines(line);
  return reader.read(options);
}

}  // namespace cairn::tools::bench
