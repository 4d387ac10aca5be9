// The public names of the TypeScript client of 7eaad2bf. This file must go on compiling as it is.
import type * as cairn from "cairn";
import type * as node from "cairn/node";

type MembersOf<T> = T extends unknown ? keyof T : never;
type Has<T, Names extends MembersOf<T>> = Names;

export type Released = [
  Has<cairn.Client, "close" | "get" | "put" | "delete" | "deletePrefix" | "add" | "list" | "count" |
      "txn" | "transact" | "watch" | "mirror" | "lease" | "lock" | "campaign" | "leader" |
      "observe">,
  Has<cairn.Lease, "id" | "ttl" | "held" | "signal" | "close">,
  Has<cairn.Lock, "token" | "fence" | "ttl" | "held" | "signal" | "close">,
  Has<cairn.Listing, "revision" | "filtered" | "pages" | "toArray">,
  Has<cairn.Transaction, "get" | "number" | "list" | "put" | "delete">,
  Has<cairn.Mirror, "filtered" | "revision" | "size" | "get" | "has" | "snapshot" | "waitFor" |
      "signal" | "close">,
  Has<cairn.Watch, "cursor" | "filtered" | "next" | "return" | "signal" | "close">,
  Has<cairn.Holder, "token" | "value" | "text" | "json">,
  Has<cairn.Item, "key" | "createRevision" | "modRevision" | "version" | "lease" | "ttl" | "value" |
      "text" | "json">,
  Has<cairn.Committed, never>,
  Has<cairn.Problem, "code" | "status" | "detail" | "committed">,
  Has<cairn.CairnError, "problem" | "name" | "code" | "status" | "committed">,
  Has<cairn.BadRequestError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.TooLargeError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.UnauthenticatedError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.ForbiddenError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.RevisionMismatchError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.TxnConflictError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.CompactedError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.LeaseLostError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.LockHeldError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.LockLostError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.StaleTokenError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.QuotaExceededError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.UnavailableError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.OutcomeUnknownError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.TlsError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.ClosedError, "name" | "problem" | "code" | "status" | "committed">,
  Has<cairn.Data, never>,
  Has<cairn.Fetch, never>,
  Has<cairn.FetchOptions, "method" | "headers" | "body" | "signal">,
  Has<cairn.ClientOptions, "token" | "fetch" | "timeoutMs" | "attemptTimeoutMs">,
  Has<cairn.Fence, "name" | "token">,
  Has<cairn.Abortable, "signal">,
  Has<cairn.CallOptions, "fence" | "signal">,
  Has<cairn.ReadOptions, "consistency" | "maxAge" | "revision" | "fence" | "signal">,
  Has<cairn.ListOptions, "start" | "end" | "limit" | "reverse" | "keysOnly" | "pageSize" |
      "consistency" | "maxAge" | "revision" | "fence" | "signal">,
  Has<cairn.WriteOptions, "idempotencyKey" | "fence" | "signal">,
  Has<cairn.DeleteOptions, "ifRevision" | "prev" | "idempotencyKey" | "fence" | "signal">,
  Has<cairn.Lifetime, "ttl" | "lease">,
  Has<cairn.PutOptions, "ifRevision" | "prev" | "idempotencyKey" | "fence" | "signal" | "ttl" |
      "lease">,
  Has<cairn.WatchOptions, "key" | "after" | "cursor" | "initial" | "prev" | "signal">,
  Has<cairn.LeaseOptions, "near" | "signal">,
  Has<cairn.LockOptions, "value" | "ttl" | "wait" | "signal">,
  Has<cairn.PutResult, "revision" | "version" | "created" | "prev">,
  Has<cairn.DeleteResult, "revision" | "deleted" | "prev">,
  Has<cairn.CountResult, "count" | "filtered">,
  Has<cairn.WatchEvent, "key" | "revision" | "prev" | "expired" | "type" | "item">,
  Has<cairn.Comparison<never>, "eq" | "ne" | "lt" | "le" | "gt" | "ge">,
  Has<cairn.Condition, "key" | "exists" | "count" | "value" | "version" | "modRevision" |
      "createRevision" | "prefix" | "start" | "end">,
  Has<cairn.Operation, "put" | "value" | "prev" | "ttl" | "lease" | "delete" | "get" | "list" |
      "limit" | "add" | "by" | "deletePrefix">,
  Has<cairn.Txn, "when" | "then" | "otherwise">,
  Has<cairn.OperationResult, "item" | "items" | "more" | "value" | "version" | "created" | "deleted"
      | "prev">,
  Has<cairn.TxnResult, "succeeded" | "revision" | "results">,
  Has<typeof cairn, "Client" | "CairnError" | "BadRequestError" | "TooLargeError" |
      "UnauthenticatedError" | "ForbiddenError" | "RevisionMismatchError" | "TxnConflictError" |
      "CompactedError" | "LeaseLostError" | "LockHeldError" | "LockLostError" | "StaleTokenError" |
      "QuotaExceededError" | "UnavailableError" | "OutcomeUnknownError" | "TlsError" |
      "ClosedError">,
  Has<typeof node, "tlsFetch">,
];
