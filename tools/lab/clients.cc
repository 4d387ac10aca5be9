#include "tools/lab/clients.h"

#include <algorithm>

#include "kv/sim/world/random.h"

namespace cairn::lab {

namespace {

constexpr int kLookTriesMax = 8;

}  // namespace

Clients::Clients(Stage& stage, const Protocol& protocol, Record& record)
    : stage_(stage), protocol_(protocol), record_(record) {
  const Setting& setting = record.setting;
  for (int id = 0; id < setting.clients; ++id) {
    const int site = id % static_cast<int>(setting.links.sites.size());
    const NodeId near = setting.links.nearest_node(site);
    clients_.push_back({id,
                        site,
                        ++last_session_,
                        near,
                        near,
                        kv::sim::stream(record.seed, "client", static_cast<std::uint64_t>(id)),
                        {},
                        -1,
                        {},
                        {},
                        0});
  }
}

void Clients::begin() {
  for (Client& client : clients_) think(client);
  for (const ScriptedCall& call : record_.setting.script) {
    if (call.at >= record_.setting.calls_until) continue;
    stage_.at(call.at, [this, call] {
      Client& client = clients_[call.client];
      if (client.open < 0) ask_for(client, call.writes);
    });
  }
}

void Clients::think(Client& client) {
  if (!record_.setting.script.empty()) return;
  const auto most = static_cast<std::uint64_t>(record_.setting.think.count()) * 2;
  const Time when = stage_.now() + Time{static_cast<Time::rep>(client.random.between(0, most))};
  if (when < record_.setting.calls_until) {
    stage_.at(when, [this, &client] { ask_something(client); });
  }
}

void Clients::ask_something(Client& client) {
  const auto write_percent = static_cast<std::uint64_t>(record_.setting.write_percent);
  ask_for(client, client.random.next() % 100 < write_percent);
}

void Clients::ask_for(Client& client, bool write) {
  const Setting& setting = record_.setting;
  Call call;
  const bool own_keys = setting.keys == 0;
  if (protocol_.transactions) {
    call.kind = write ? Call::Kind::kWriteAll : Call::Kind::kReadAll;
  } else if (write || (own_keys && next_key_ == 0)) {
    call.kind = Call::Kind::kWrite;
  }
  if (protocol_.transactions) {
    call.key = 0;  // all keys are one
  } else if (own_keys) {
    const auto written = static_cast<std::uint64_t>(next_key_);
    call.key = call.writes() ? next_key_++ : static_cast<Key>(client.random.next() % written);
  } else {
    call.key = static_cast<Key>(client.random.next() % static_cast<std::uint64_t>(setting.keys));
  }
  if (call.writes()) call.value = ++last_value_;
  const Time drawn = record_.pace.patience * (1 << client.random.next() % 3);
  const bool told = setting.client_timeout.count() != 0;
  invoke(client, std::move(call), told ? setting.client_timeout : drawn);
}

void Clients::look_again() {
  looking_ = true;
  const int keys = std::max(record_.setting.keys, static_cast<int>(next_key_));
  for (Client& client : clients_) {
    for (Key key = 0; key < keys; ++key) {
      // Many keys are shared out; a few are looked at by everybody.
      if (keys <= 4 || key % record_.setting.clients == client.id) client.to_look_at.push_back(key);
      if (protocol_.transactions) break;
    }
    if (client.open < 0) look(client);
  }
}

void Clients::write_again() {
  writing_again_ = true;
  const int keys = protocol_.transactions ? 1 : record_.setting.keys;
  for (Client& client : clients_) {
    client.to_look_at.push_back(keys == 0 ? next_key_++ : client.id % keys);
    look(client);
  }
}

void Clients::look(Client& client) {
  if (client.to_look_at.empty()) return;
  Call call;
  call.kind = protocol_.transactions ? Call::Kind::kReadAll : Call::Kind::kRead;
  if (writing_again_) {
    call.kind = protocol_.transactions ? Call::Kind::kWriteAll : Call::Kind::kWrite;
    call.value = ++last_value_;
  }
  call.key = client.to_look_at.front();
  ++client.tries;
  invoke(client, std::move(call), record_.pace.patience * 4);
}

bool Clients::idle() const {
  return std::all_of(clients_.begin(), clients_.end(), [](const Client& client) {
    return client.open < 0 && client.to_look_at.empty();
  });
}

void Clients::invoke(Client& client, Call call, Time timeout) {
  call.id = static_cast<CallId>(record_.calls.size());
  call.keys = std::max(1, record_.setting.keys);
  call.seen = client.seen;
  client.open = call.id;
  client.says.clear();
  CallRecord record;
  record.call = std::move(call);
  record.client = client.id;
  record.session = client.session;
  record.site = client.site;
  record.invoked = stage_.now();
  record.last_look = looking_;
  record_.calls.push_back(std::move(record));
  stage_.at(stage_.now() + timeout, [this, &client, id = client.open] { give_up(client, id); });
  ask(client, favourite(client, record_.calls.back().call));
}

void Clients::ask(Client& client, NodeId node) {
  CallRecord& record = record_.calls[client.open];
  record.node = node;
  favourite(client, record.call) = node;
  stage_.ask(client.site, node, record.call);
}

void Clients::answered(NodeId by, const Answer& answer) {
  Client* client = waiting_for(answer.call);
  if (client == nullptr) return;
  const auto& says = client->says[by] = {answer.value, answer.values};
  const int wanted = protocol_.answers ? protocol_.answers(record_.setting.nodes) : 1;
  const auto equal = std::count_if(client->says.begin(), client->says.end(),
                                   [&says](const auto& other) { return other.second == says; });
  if (equal < wanted) return;
  CallRecord& record = record_.calls[answer.call];
  record.value = record.call.writes() ? record.call.value : answer.value;
  record.values = answer.values;
  if (!answer.values.empty()) record.value = answer.values.front();
  record.node = by;
  client->seen = answer.seen;
  finish(*client, CallRecord::Outcome::kDone);
}

void Clients::refused(NodeId by, const Refusal& refusal) {
  Client* client = waiting_for(refusal.call);
  if (client == nullptr || record_.calls[refusal.call].node != by) return;
  if (refusal.ask != kNobody && refusal.ask != by) return ask(*client, refusal.ask);
  // Nobody knows better: wait a little, and ask the next one.
  const NodeId next = by % record_.setting.nodes + 1;
  stage_.at(stage_.now() + record_.pace.beat / 2, [this, client, next, id = refusal.call] {
    if (client->open == id) ask(*client, next);
  });
}

void Clients::give_up(Client& client, CallId call) {
  if (client.open != call) return;
  NodeId& asked = favourite(client, record_.calls[call].call);
  asked = asked % record_.setting.nodes + 1;
  // What it wrote may take effect behind its back: from now on it promises itself nothing.
  client.session = ++last_session_;
  client.seen.clear();
  finish(client, CallRecord::Outcome::kUnknown);
}

void Clients::finish(Client& client, CallRecord::Outcome outcome) {
  CallRecord& record = record_.calls[client.open];
  record.outcome = outcome;
  record.returned = stage_.now();
  client.open = -1;
  if (!looking_) return think(client);
  const bool looked = record.last_look && (record.done() || client.tries == kLookTriesMax);
  if (looked) {
    client.to_look_at.erase(client.to_look_at.begin());
    client.tries = 0;
  }
  look(client);
}

NodeId& Clients::favourite(Client& client, const Call& call) {
  return call.writes() ? client.writes : client.reads;
}

Clients::Client* Clients::waiting_for(CallId call) {
  const auto client = std::find_if(clients_.begin(), clients_.end(),
                                   [call](const Client& c) { return c.open == call; });
  return client == clients_.end() ? nullptr : &*client;
}

}  // namespace cairn::lab
