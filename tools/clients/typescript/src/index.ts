/// <reference lib="esnext.disposable" preserve="true" />
export { Client } from "./client.js";
export * from "./errors.js";
export type { Lease, Lock } from "./leases.js";
export type { Listing } from "./listing.js";
export type { Transaction } from "./transaction.js";
export type * from "./types.js";
export type { Mirror, Watch } from "./watch.js";
export type { Holder, Item } from "./wire.js";
