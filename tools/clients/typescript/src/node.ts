// What only Node can do. A browser takes its certificates from its own store.
import type { IncomingMessage } from "node:http";
import { Agent, type AgentOptions, request } from "node:https";

import type { Fetch } from "./types.js";

function responseOf(message: IncomingMessage): Response {
  const chunks = message[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>;
  const headers = Object.entries(message.headers)
    .map(([name, value]): [string, string] => [name, String(value)]);
  const init = { status: message.statusCode, headers };
  if (init.status === 204 || init.status === 304) {
    message.resume();
    return new Response(null, init);
  }
  return new Response(new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
  }), init);
}

/**
 * Makes a `fetch` for the client that trusts the authority `ca` and shows the certificate `cert`
 * with its `key`. The options are those of `https.Agent`.
 */
export function tlsFetch(options: AgentOptions): Fetch {
  const agent = new Agent({ keepAlive: true, ...options });
  return (url, { method, headers, body, signal }) => new Promise((resolve, reject) => {
    request(url, { method, headers, signal, agent })
      .on("response", (message) => {
        resolve(Promise.resolve(message).then(responseOf));
      })
      .on("error", reject)
      .end(body);
  });
}
