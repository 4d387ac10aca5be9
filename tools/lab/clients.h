// The clients of a run: each asks for one thing at a time, is patient for a while, and finds out by
// itself which node to ask.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "raft/random.h"
#include "tools/lab/protocol.h"
#include "tools/lab/stage.h"

namespace cairn::lab {

class Clients {
 public:
  /// Writes what happens into `record.calls`. All three outlive it.
  Clients(Stage& stage, const Protocol& protocol, Record& record);

  void begin();
  /// All is well again and has had time to settle: everybody reads every key once more.
  void look_again();
  /// After those reads everybody writes once, which shows whether writes succeed again.
  void write_again();
  [[nodiscard]] bool idle() const;

  void answered(NodeId by, const Answer& answer);
  void refused(NodeId by, const Refusal& refusal);

 private:
  struct Client {
    int id = 0;
    int site = 0;
    int session = 0;
    NodeId reads = 1, writes = 1;  // whom to ask first
    raft::Random random;
    std::vector<std::uint64_t> seen;
    CallId open = -1;
    std::map<NodeId, std::pair<Value, std::vector<Value>>> says;  // answers to the open call
    std::vector<Key> to_look_at;
    int tries = 0;  // of the last look under way
  };

  void think(Client& client);
  void ask_something(Client& client);
  void ask_for(Client& client, bool write);
  void look(Client& client);
  void invoke(Client& client, Call call, Time timeout);
  void ask(Client& client, NodeId node);
  void give_up(Client& client, CallId call);
  void finish(Client& client, CallRecord::Outcome outcome);
  [[nodiscard]] NodeId& favourite(Client& client, const Call& call);
  [[nodiscard]] Client* waiting_for(CallId call);

  Stage& stage_;
  const Protocol& protocol_;
  Record& record_;
  std::vector<Client> clients_;
  Value last_value_ = 0;
  Key next_key_ = 0;  // when every write has a key of its own
  int last_session_ = 0;
  bool looking_ = false;
  bool writing_again_ = false;
};

}  // namespace cairn::lab
