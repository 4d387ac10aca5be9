# What clients and nodes say to each other (kv/native_protocol/README.md). The root
# struct of a frame's payload follows from the frame's type (net/wire/frame.h); cluster, node and
# client stand in the frame's header alone.
#
# Fields may be added at the end of a struct; an arm or an enumerator only with a higher protocol
# version, since a reader refuses what it does not know. Nothing is ever renumbered. An older node
# skips a field that it does not know, so a client never sends it a request that needs one.
@0xb7d4c1f05a9e6123;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::kv::door::wire");

struct ClientHello {
  protocolMin @0 :UInt16;
  protocolMax @1 :UInt16;
  frameBytesMax @2 :UInt64;
  # The largest answer that the client takes.
  token @3 :Data;  # since version 3; null: none
}

struct ServerHello {
  protocol @0 :UInt16;
  frameBytesMax @1 :UInt64;
  # The largest request that the node takes.
  inFlightMax @2 :UInt32;
  bytesInFlightMax @3 :UInt64;
  idleTimeoutMs @4 :UInt32;
  map @5 :ClusterMap;
  refusal @6 :Failure;
  # Since version 3: why the map is empty for these credentials. Null: they were not refused.
}

struct ClusterMap {
  epoch @0 :UInt64;
  hashId @1 :UInt32;
  hashSeed @2 :UInt64;
  doors @3 :List(Door);  # rising by node
  partitions @4 :List(Partition);
  ownership @5 :Ownership;  # since version 4; null: equal intervals, as at the founding
  ordersWrites @6 :Bool;    # no longer used
}

struct Ownership {
  epoch @0 :UInt32;  # of the partition map
  intervals @1 :List(Interval);  # by partition, and rising in each
}

struct Interval {
  first @0 :UInt64;
  last @1 :UInt64;
  partition @2 :UInt32;
}

struct Door {
  node @0 :UInt64;
  address @1 :Data;
}

struct Partition {
  leader @0 :UInt64;  # 0: unknown
  term @1 :UInt64;
  replicas @2 :List(UInt64);
}

struct Goodbye {
  # The node's last word before it closes.
  reason @0 :UInt16;
  retryAfterMs @1 :UInt32;
  protocolMin @2 :UInt16;
  protocolMax @3 :UInt16;
}

struct Request {
  id @0 :UInt64;
  # The client's name for it; the answer carries it.
  deadlineMs @1 :UInt32;
  # Left when sent. 0: the node's own.
  union {
    none @2 :Void;  # a zeroed request asks for nothing, and is refused
    write @3 :Write;
    get @4 :Get;
    scan @5 :Scan;
    openSession @6 :OpenSession;
    removePrefix @7 :RemovePrefix;  # this arm and those below came with version 2
    coded @8 :Coded;
    cancel @9 :UInt64;
    # Ends the wait of the request with this id, which is then answered. It has no answer itself.
    ping @10 :Void;
  }
  explain @11 :Bool;
  traceparent @12 :Data;  # as in the W3C header; a node that does not know it serves the request
  minRevision @13 :UInt64;  # What it writes is stamped above this.
}

struct Coded {
  bytes @0 :Data;       # as kv/command/requests/codec.h writes them
  session @1 :Session;  # of a transaction; null: none
}

struct RemovePrefix {
  prefix @0 :Data;
  cursor @1 :Data;
  idempotencyKey @2 :Data;
  limit @3 :UInt32;
  fence @4 :Fence;  # null: none
  start @5 :Data;   # since version 5, like `end`
  end @6 :Data;
}

struct Fence {
  name @0 :Data;
  token @1 :UInt64;
}

struct Requirement {
  key @0 :Data;
  revision @1 :UInt64;
}

struct WriteExtras {
  lease @0 :UInt64;  # of every put, like the time to live
  ttlMs @1 :UInt32;  # packed, see kv/command/codec/lifetime_word.h
  hasRevisions @2 :Bool;
  allButRevisions @3 :Bool;
  revisions @4 :List(UInt64);
  requirements @5 :List(Requirement);
  fence @6 :Fence;  # null: none
  keepTtl @7 :Bool;  # since version 7
}

struct ReadExtras {
  maxAgeMs @0 :Int64;
  revision @1 :UInt64;
  fence @2 :Fence;  # null: none
  byTime @3 :Bool;
}

struct Session {
  client @0 :UInt64;
  sequence @1 :UInt64;
  acknowledged @2 :UInt64;
}

struct Operation {
  key @0 :Data;
  union {
    none @1 :Void;
    put @2 :Data;
    remove @3 :Void;
  }
}

struct Write {
  operations @0 :List(Operation);
  ifRevision @1 :UInt64;   # of the first operation's key
  ifAbsent @2 :Bool;
  returnPrevious @3 :Bool;
  idempotencyKey @4 :Data;
  session @5 :Session;     # null: none
  extras @6 :WriteExtras;  # null: none
}

struct Get {
  key @0 :Data;
  minRevision @1 :UInt64;
  consistency @2 :UInt8;
  extras @3 :ReadExtras;  # null: none
}

struct Scan {
  prefix @0 :Data;
  start @1 :Data;
  end @2 :Data;
  cursor @3 :Data;
  limit @4 :UInt32;
  reverse @5 :Bool;
  keysOnly @6 :Bool;
  countOnly @7 :Bool;
  consistency @8 :UInt8;
  minRevision @9 :UInt64;
  extras @10 :ReadExtras;  # null: none
  delimiter @11 :Data;  # since version 6
}

struct OpenSession {
  partition @0 :UInt32;
  client @1 :UInt64;
}

struct Item {
  key @0 :Data;
  value @1 :Data;
  createRevision @2 :UInt64;
  modRevision @3 :UInt64;
  version @4 :UInt64;
  lease @5 :UInt64;
  ttlMs @6 :UInt32;  # packed; since version 4
}

struct Answer {
  id @0 :UInt64;
  union {
    none @1 :Void;
    failure @2 :Failure;
    written @3 :Written;
    item @4 :Found;
    page @5 :Page;
    opened @6 :Void;
    prefixRemoved @7 :PrefixRemoved;  # this arm and those below came with version 2
    coded @8 :Data;
    pong @9 :Void;
  }
  timing @10 :Timing;  # null unless the request asked to explain
}

struct Timing {
  totalUs @0 :Int64;
  phases @1 :List(Phase);
}

struct Phase {
  name @0 :Data;
  detail @1 :Data;
  durationUs @2 :Int64;
}

struct PrefixRemoved {
  deleted @0 :UInt64;
  revision @1 :UInt64;
  next @2 :Data;
  more @3 :Bool;
  replayed @4 :Bool;
}

struct Failure {
  code @0 :UInt16;
  committed @1 :UInt8;
  sessionUnknown @2 :Bool;
  # The session is not known (any more): the write was not carried out by this attempt.
  unrecorded @3 :Bool;
  # The refusal is not the session's answer to this number: an earlier attempt may be.
  retryAfterMs @4 :UInt32;
  revision @5 :UInt64;
  leader @6 :UInt64;
  # Who leads the partition, as far as the node knows; 0: unknown.
  detail @7 :Data;
  applied @8 :UInt64;
  # Newest revision applied in the partition; 0: not told.
  replayed @9 :Bool;
}

struct Written {
  revision @0 :UInt64;
  version @1 :UInt64;
  deleted @2 :UInt64;
  created @3 :Bool;
  replayed @4 :Bool;
  previous @5 :Item;  # null: none
}

struct Found {
  revision @0 :UInt64;
  item @1 :Item;  # null: absent
  path @2 :UInt8;
  ageMs @3 :Int64 = -1;  # negative: no bound is known
}

struct Page {
  items @0 :List(Item);
  next @1 :Data;
  more @2 :Bool;
  # `next` is one.
  count @3 :UInt64;
  revision @4 :UInt64;
  path @5 :UInt8;
  ageMs @6 :Int64 = -1;
  filtered @7 :Bool;  # since version 4
  prefixes @8 :List(Data);  # since version 6
}
