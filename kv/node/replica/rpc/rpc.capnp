@0xd1c8a1f0b7e24c55;
# Bodies of the requests that nodes make of each other (net/wire/peer.capnp carries them as bytes).

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::kv::wire");

struct WriteRequest {
  group @0 :UInt32;
  command @1 :Data;
  after @2 :UInt64;
  # The leader stamps the command above this revision.
}

struct JoinedWrites {
  writes @0 :List(Write);
  newestRevision @1 :UInt64;

  struct Write {
    id @0 :UInt64;
    # With its deadline, it stands for a request of its own.
    deadlineMs @1 :UInt32;
    group @2 :UInt32;
    command @3 :Data;
  }
}

struct ReadRequest {
  group @0 :UInt32;
  key @1 :Data;
  eventual @2 :Bool;
  minRevision @3 :UInt64;
  lease @4 :Bool;
  maxAgeMs @5 :UInt64;
  # A node that does not know it asks a quorum, which is never too old.
  revision @6 :UInt64;
  # The asker takes the answer only if it says that it is of the past.
  byTime @7 :Bool;
}

struct ScanRequest {
  group @0 :UInt32;
  start @1 :Data;
  end @2 :Data;
  limit @3 :UInt64;
  reverse @4 :Bool;
  keysOnly @5 :Bool;
  countOnly @6 :Bool;
  eventual @7 :Bool;
  minRevision @8 :UInt64;
  bytesMax @9 :UInt32;
  # 0: the answering node's own bound.
  lease @10 :Bool;
  maxAgeMs @11 :UInt64;
  revision @12 :UInt64;
  list @13 :UInt64;
  pinUse @14 :UInt8;
  byTime @15 :Bool;
  delimiter @16 :Data;
  # The answer is then a folded page (folders.h).
  prefixBytes @17 :UInt32;
}

struct BackupRequest {
  group @0 :UInt32;
  stream @1 :UInt64;
  # The asker's name for it.
  sequence @2 :UInt32;
  cut @3 :UInt64;
}

struct Item {
  key @0 :Data;
  value @1 :Data;
  createRevision @2 :UInt64;
  modRevision @3 :UInt64;
  version @4 :UInt64;
  lease @5 :UInt64;  # kv/command/codec/lifetime_word.h
}

struct Failure {
  code @0 :UInt16;
  committed @1 :UInt8;
  retryAfterMs @2 :UInt32;
  revision @3 :UInt64;
  detail @4 :Text;
  leader @5 :UInt64;
  # Who leads, as far as the answering node knows; 0: unknown.
  reason @6 :UInt8;
  # One more than the ErrorReason.
}

struct Lap {
  kind @0 :UInt8;
  unfinished @1 :Bool;
  path @2 :UInt8;
  node @3 :UInt32;
  micros @4 :UInt64;
}

struct Reply {
  union {
    failure @0 :Failure;
    answer @1 :Data;
    # kv/command/codec's encoding.
    item :group {
      found @2 :Bool;
      item @3 :Item;
      revision @4 :UInt64;
    }
    page :group {
      items @5 :List(Item);
      count @6 :UInt64;
      more @7 :Bool;
      lastKey @8 :Data;
      pageRevision @9 :UInt64;
    }
    backup :group {
      last @10 :Bool;
      # There is no chunk: the one before was the last.
      chunk @11 :Data;
    }
    admin @12 :Data;
    # kv/command/requests/admin_messages.h's encoding.
  }
  servedBy @13 :UInt8;
  # One more than the ReadPath; 0 if the node does not say.
  ageKnown @14 :Bool;
  ageMs @15 :UInt32;
  pinned @16 :Bool;
  laps @17 :List(Lap);
  lapsGroup @18 :UInt32;
  authRevision @19 :UInt64;
  # At least that of whatever was read for this reply; 0 while there is no policy.
  lastChange @20 :UInt64;
  # Of a page: one more than the revision of its partition's last change; 0 if it does not say.
  unchanged @21 :Bool;
  epoch @22 :UInt32 = 1;
  # Of a page or a relayed answer: the epoch of the group's last handover.
  newestRevision @23 :UInt64;
  # At least every revision in this reply; 0 if the node does not say.
}

struct JoinedAnswers {
  answers @0 :List(Answer);
  newestRevision @1 :UInt64;

  struct Answer {
    id @0 :UInt64;
    answer @1 :Data;
    laps @2 :List(Lap);
    lapsGroup @3 :UInt32;
  }
}
