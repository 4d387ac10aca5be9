// The parts of the API's answers that the console reads. docs/openapi.json has all of them.
// This file is only for the type checker, and is not served.

/** A string with one character, from 0 to 255, for each byte. It sorts as the store's keys do. */
export type Bytes = string;

/** The first and the last hash, in decimal. */
export interface Interval {
  first: string;
  last: string;
}

export interface Member {
  id: number;
  http: string;
  peer: string;
  state: string;
  membership: string;
  learner: boolean;
  zone?: string | null;
  stalled?: boolean;
}

export interface Replica {
  node: number;
  match: string;
  state: string;
  role: string;
  diverged: boolean;
}

export interface Partition {
  id: number;
  leader: number | null;
  term: string;
  commit: string;
  undecided?: number;
  oldest_undecided_ms?: number;
  replicas: Replica[];
  intervals?: Interval[];
}

export interface Cluster {
  cluster_id: string;
  node: number;
  nodes: Member[];
  change_under_way: boolean;
  partitions: Partition[];
  emptied?: Partition[];
  resharding?: {
    to: number;
    percent: number;
    move: { from: number; to: number; intervals: Interval[]; bytes: string } | null;
    obstacle?: string;
  } | null;
}

export interface NodeStatus {
  node: number;
  version: string;
  running_ms: number;
  feature_level: number;
  disk: Record<`${"free" | "total" | "database" | "log"}_bytes`, string>;
  peers: { node: number; up: boolean; round_trip_ms?: number }[];
}

export interface Health {
  failures_tolerated: number;
  findings: { severity: string; text: string; advice?: string; command?: string }[];
  partitions: { id: number; state: string; failures_tolerated: number }[];
}

export interface JsonItem {
  key?: string;
  key_base64?: string;
  value?: string;
  value_base64?: string;
  create_revision: number;
  mod_revision: number;
  version: string;
  lease?: string;
  ttl?: number;
}

export interface Item {
  key: Bytes;
  value: Bytes;
  created: number;
  revision: number;
  version: string;
  lease?: string;
  /** When its ttl ends, by the browser's clock. */
  expires?: number;
}

export interface Totals {
  keys: number;
  bytes: number;
}

export interface JsonUsage {
  prefix?: string;
  prefix_base64?: string;
  keys: string;
  bytes: string;
}

export interface Lock {
  name?: string;
  name_base64?: string;
  value?: string | null;
  value_base64?: string;
  token: number;
  remaining: number;
  waiting: number;
  waiters?: { value?: string; value_base64?: string; truncated?: boolean }[];
}

export interface Lease {
  id: string;
  ttl: number;
  remaining: number;
  keys?: string[];
  keys_base64?: string[];
  more?: boolean;
  filtered?: boolean;
}

export interface SlowRequest {
  ended: string;
  kind: string;
  partition: number;
  outcome: string;
  ms: number;
  phases: { name: string; ms: number; detail?: string }[];
  trace_id?: string;
}

export interface Caller {
  enabled: boolean;
  users?: { name: string; roles: string[] }[];
  roles?: { grants: { prefix?: string; prefix_base64?: string; rights: string[] }[] }[];
}

/** What a page of the console gives the shell. */
export interface View {
  /** It is called with the parameters of the address, at first and whenever they change. */
  show(parameters: Map<string, Bytes>): void;
}
