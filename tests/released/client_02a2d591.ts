// What the TypeScript client of 02a2d591 adds to that of fa13db68. This file must go on compiling
// as it is.
import type * as cairn from "cairn";

export function released(client: cairn.Client): string[] {
  return client.list("app/", { delimiter: "/" }).prefixes;
}
