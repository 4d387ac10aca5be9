#include "tools/lab/report.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <string_view>

#include "tools/lab/judge_words.h"
#include "tools/lab/page.h"

namespace cairn::lab {

namespace {

/// JSON that may stand in a script element. Boost.JSON would leave "</script>" unescaped, and the
/// lab must build without any library.
class Json {
 public:
  Json& open(char bracket) {
    comma();
    text_ += bracket;
    first_ = true;
    return *this;
  }
  Json& close(char bracket) {
    text_ += bracket;
    first_ = false;
    return *this;
  }
  Json& key(std::string_view name) {
    quote(name);
    text_ += ':';
    first_ = true;
    return *this;
  }
  Json& add(std::string_view text) {
    quote(text);
    return *this;
  }
  Json& add(std::int64_t number) {
    comma();
    text_ += std::to_string(number);
    return *this;
  }
  Json& add(Time time) { return add(static_cast<std::int64_t>(time.count())); }
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  void comma() {
    if (!first_) text_ += ',';
    first_ = false;
  }
  void quote(std::string_view text) {
    comma();
    text_ += '"';
    for (const char c : text) {
      const auto byte = static_cast<unsigned char>(c);
      const bool plain = std::string_view("\"\\<>&").find(c) == std::string_view::npos;
      if (byte >= 0x20 && byte < 0x7f && plain) {
        text_ += c;
        continue;
      }
      char escape[8];
      std::snprintf(escape, sizeof escape, "\\u%04x", byte);
      text_ += escape;
    }
    text_ += '"';
  }

  std::string text_;
  bool first_ = true;
};

void add_calls(Json& json, const Record& record, const std::vector<CallId>& guilty) {
  json.key("calls").open('[');
  for (const CallRecord& call : record.calls) {
    const auto blame = std::find(guilty.begin(), guilty.end(), call.call.id);
    std::string label = call.call.writes() ? name_of_key(call.call.key) + "=" : "";
    label += in_words(call.call.writes() ? call.call.value : call.value);
    if (!call.call.writes() && !call.done()) label = "no answer";
    json.open('[').add(std::int64_t{call.client}).add(std::int64_t{call.node});
    json.add(call.invoked).add(call.returned).add(std::int64_t{call.done()});
    json.add(std::int64_t{call.call.writes()}).add(label).add(in_words(call));
    // 1: the call that shows the mistake first; 2: one that it contradicts.
    json.add(std::int64_t{blame == guilty.end() ? 0 : blame == guilty.begin() ? 1 : 2}).close(']');
  }
  json.close(']');
}

void add_messages(Json& json, const Judged& judged) {
  std::map<std::string_view, std::int64_t> kinds;
  std::vector<const MessageRecord*> first;
  for (const auto* messages : {&judged.record.messages, &judged.missing}) {
    for (const MessageRecord& message : *messages) {
      const auto number = static_cast<std::int64_t>(kinds.size());
      if (kinds.try_emplace(message.kind, number).second) first.push_back(&message);
    }
  }
  json.key("kinds").open('[');
  for (const MessageRecord* message : first) {
    json.open('[').add(message->kind).add(std::int64_t{message->background}).close(']');
  }
  json.close(']');
  const auto add = [&json, &kinds](const char* name, const std::vector<MessageRecord>& messages) {
    json.key(name).open('[');
    for (const MessageRecord& m : messages) {
      json.open('[').add(std::int64_t{m.from}).add(std::int64_t{m.to}).add(m.sent).add(m.arrived);
      json.add(std::int64_t{m.lost}).add(kinds[m.kind]).add(m.text).close(']');
    }
    json.close(']');
  };
  add("messages", judged.record.messages);
  add("missing", judged.missing);
}

void add_marks(Json& json, const Record& record) {
  json.key("faults").open('[');
  for (const Fault& fault : record.setting.faults) {
    const Time until = record.setting.calls_until;
    const Time end = fault.length.count() == 0 ? until : std::min(until, fault.at + fault.length);
    std::vector<NodeId> nodes = fault.nodes();
    if (nodes.empty()) nodes.push_back(kNobody);  // It is drawn across all of them.
    for (const NodeId node : nodes) {
      json.open('[').add(std::int64_t{node}).add(fault.at).add(end);
      json.add(name_of(fault)).add(describe(fault)).close(']');
    }
  }
  json.close(']').key("lives").open('[');
  for (const LifeRecord& life : record.lives) {
    json.open('[').add(std::int64_t{life.node}).add(life.at).add(life.what).close(']');
  }
  json.close(']');
  for (const std::string what : {"role", "remark"}) {
    json.key(what + 's').open('[');
    for (const FactRecord& fact : record.facts) {
      if (fact.fact.what != what) continue;
      json.open('[').add(std::int64_t{fact.node}).add(fact.at).add(fact.fact.value).close(']');
    }
    json.close(']');
  }
}

/// Each change of a log: the node, the time, the slots committed as leader, the entries' terms.
void add_logs(Json& json, const Record& record) {
  json.key("logs").open('[');
  for (const FactRecord& fact : record.facts) {
    if (std::string_view(fact.fact.what) != "log") continue;
    json.open('[').add(std::int64_t{fact.node}).add(fact.at).add(fact.fact.subject);
    json.add(fact.fact.value).close(']');
  }
  json.close(']');
}

}  // namespace

std::string page_of(const Protocol& protocol, const Judged& judged, const std::string& mistake,
                    const std::string& command) {
  const Record& record = judged.record;
  Json json;
  json.open('{').key("title").add(protocol.title).key("what").add(protocol.what);
  json.key("seed").add(std::to_string(record.seed)).key("command").add(command);
  json.key("mistake").add(mistake).key("nodes").add(std::int64_t{record.setting.nodes});
  json.key("clients").add(std::int64_t{record.setting.clients});
  json.key("master").add(std::int64_t{protocol.mastered}).key("end").add(record.end);
  json.key("sites").open('[');
  for (NodeId node = 1; node <= record.setting.nodes; ++node) {
    json.add(record.setting.links.sites[record.setting.links.site_of(node)]);
  }
  json.close(']').key("from").add(record.setting.calls_from);
  json.key("until").add(record.setting.calls_until);
  json.key("promise").add(judged.broken ? judged.broken->promise->name : "");
  json.key("finding").add(judged.broken ? judged.broken->finding.text : "");
  json.key("patience").add(record.pace.patience);
  if (judged.broken && judged.broken->finding.node != kNobody) {
    const Finding& finding = judged.broken->finding;
    json.key("spot").open('[').add(std::int64_t{finding.node}).add(finding.time).close(']');
  }
  add_calls(json, record, judged.broken ? judged.broken->finding.guilty : std::vector<CallId>{});
  add_messages(json, judged);
  add_marks(json, record);
  add_logs(json, record);
  json.close('}');

  std::string page(kPageHead);
  page += "<style>\n" + std::string(kPageStyle) + "</style>\n</head>\n" + std::string(kPageBody);
  page += "<script type=\"application/json\" id=\"run\">" + json.text() + "</script>\n<script>\n";
  return page + std::string(kPageScript) + "</script>\n</body>\n</html>\n";
}

}  // namespace cairn::lab
