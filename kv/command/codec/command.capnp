# The byte form of commands and answers (kv/FORMAT.md). Logs keep these bytes for years: fields are
# only ever added, numbers never change their meaning. A message is one segment in the standard
# stream framing (segment count - 1, words, segment).
@0xe84eaf1c756e4b65;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::kv::wire");

struct Command {
  version @0 :UInt16;  # the feature level that it needs
  epoch @1 :UInt32;
  principal @2 :UInt64;
  authRevision @3 :UInt64;
  ifRevision @4 :UInt64;
  ifAbsent @5 :Bool;
  returnPrevious @6 :Bool;
  session @7 :Session;          # null: none
  idempotency @8 :Idempotency;  # null: none
  body :union {
    none @9 :Void;  # never written: zeroed bytes are no command
    write @10 :List(Operation);
    removePrefix @11 :RemovePrefix;
    openSession @12 :Void;
    empty @13 :Void;
    found @14 :Data;
    setCluster @15 :Data;
    # Level 2. A field outside this union would make every command longer.
    raiseLevel @16 :Void;  # to `version`
    writeIfIn @17 :WriteIfIn;
    table @18 :TableCommand;
    # Level 3.
    extended @19 :Extended;
    txn @20 :Data;  # kv/command/codec/txn_codec.h
    # Level 5.
    decide @22 :Decide;
    # Level 7.
    removeRange @23 :RemoveRange;
  }
  nodeSession @21 :Bool;  # level 4; it takes a bit that was free
}

# A body with additions that few commands have.
struct Extended {
  inner @0 :Command;  # only its body counts, and that is not `extended`
  fence @1 :KeyAndRevision;  # the lock's name and the token; null: none
  requirements @2 :List(KeyAndRevision);
  lifetimes @3 :List(Lifetime);  # one for each operation
}

# The body of a write or a transaction that decides for several partitions.
struct Decide {
  inner @0 :Command;  # only its body counts, and that is not `decide`
  bytes @1 :Data;     # kv/command/codec/commit_command.h
}

struct KeyAndRevision {
  revision @0 :UInt64;
  key @1 :Data;
}

struct Lifetime {
  lease @0 :UInt64;
  ttlMs @1 :UInt32;  # packed, see lifetime_word.h
  keepTtl @2 :Bool;  # level 11; it takes a bit that was free
}

struct WriteIfIn {
  allBut @0 :Bool;
  revisions @1 :List(UInt64);
  operations @2 :List(Operation);
}

struct TableCommand {
  table @0 :UInt8;
  bytes @1 :Data;
}

struct Session {
  client @0 :UInt64;
  sequence @1 :UInt64;
  acknowledged @2 :UInt64;
}

struct Idempotency {
  windowMs @0 :UInt32;
  keysMax @1 :UInt32;
  key @2 :Data;
}

struct Operation {
  key @0 :Data;
  union {
    none @1 :Void;
    put @2 :Data;
    remove @3 :Void;
  }
}

struct RemovePrefix {
  limit @0 :UInt32;
  prefix @1 :Data;
  startAfter @2 :Data;
}

# At least one of the bounds is not empty.
struct RemoveRange {
  step @0 :RemovePrefix;
  start @1 :Data;
  end @2 :Data;
}

enum Refusal {
  none @0;  # applied
  revisionMismatch @1;
  idempotencyMismatch @2;
  overloaded @3;
  badRequest @4;
  noLeader @5;
  upgradePending @6;  # only to a command above level 1
  # Only to a command of level 3 or above.
  tooLarge @7;
  txnConflict @8;
  duplicateKey @9;
  notANumber @10;
  outOfRange @11;
  compacted @12;
  leaseNotFound @13;
  lockHeld @14;
  lockLost @15;
  staleToken @16;
  crossPartition @17;
  # Only in a group of level 4 or above.
  forbidden @18;
  quotaExceeded @19;
  # Only to a command of level 5 or above.
  futureRevision @20;
  keyNotFound @21;
  leaseExists @22;
}

struct PreviousItem {
  createRevision @0 :UInt64;
  modRevision @1 :UInt64;
  version @2 :UInt64;
  key @3 :Data;
  value @4 :Data;
}

struct Answer {
  version @0 :UInt16;
  refusal @1 :Refusal;
  sessionUnknown @2 :Bool;
  wrongEpoch @3 :Bool;
  replayed @4 :Bool;
  created @5 :Bool;
  more @6 :Bool;
  revision @7 :UInt64;
  itemVersion @8 :UInt64;  # of a refusal, between nodes: newest revision applied
  deleted @9 :UInt64;
  previous @10 :PreviousItem;  # null: none
  lastKey @11 :Data;
  # Level 3. An answer that uses none of these is written without room for them, because stored
  # answers are in the state hash and must be the same bytes in every build.
  previousLease @12 :UInt64;
  record @13 :Data;
  member @14 :Data;
}
