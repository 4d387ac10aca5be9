// Requests to the node that served the page. All of the console's traffic passes through here.
/** @import { Bytes } from "./types.js" */
import { percentEncode } from "./bytes.js";

/** @typedef {Record<string, Bytes | number | boolean | null | undefined>} Query */
/** @typedef {{query?: Query, body?: unknown, method?: string, signal?: AbortSignal}} Options */

// A proxy may serve the node below a path.
const BASE = new URL("../", location.href).href;
const TIMEOUT_MS = 30e3;
const TOKEN_ITEM = `cairn-token ${BASE}`;

export class ApiError extends Error {
  /** @param {string} code @param {string} detail */
  constructor(code, detail, mayHaveWritten = code === "unreachable") {
    super(detail);
    this.code = code;
    this.mayHaveWritten = mayHaveWritten;
  }
}

/** @param {unknown} error */
export const codeOf = error => error instanceof ApiError ? error.code : "";

/** Returns a sentence. @param {unknown} error */
export function messageOf(error) {
  const text = error instanceof Error ? error.message : String(error);
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.?]$/.test(text) ? "" : ".");
}

/** It fires "refused" with the node's reason when a request gets a 401. */
export const credentials = new EventTarget();

export const hasToken = () => sessionStorage.getItem(TOKEN_ITEM) !== null;

/** The token lasts as long as the tab, and no other tab sees it. @param {string | null} token */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_ITEM);
  else sessionStorage.setItem(TOKEN_ITEM, token);
}

/** @param {Query} query */
function queryText(query) {
  const parts = Object.entries(query).flatMap(([name, value]) => {
    if (value === undefined || value === null || value === false) return [];
    return value === true ? name : `${name}=${percentEncode(String(value))}`;
  });
  return parts.length > 0 ? `?${parts.join("&")}` : "";
}

/** @param {Response} response */
async function errorOf(response) {
  /** @type {unknown} */
  const body = await response.json().catch(() => null);
  const problem = /** @type {{code?: string, detail?: string, committed?: string} | null} */ (body);
  return new ApiError(problem?.code ?? "unreachable",
    problem?.detail ?? `the answer has the status ${response.status}`,
    response.status >= 500 && problem?.committed !== "no");
}

/** Sends a request without a deadline. By default one with a body is a POST.
 * @param {string} path @param {Options} options */
export async function send(path, { query = {}, body, method = body ? "POST" : "GET", signal }) {
  const token = sessionStorage.getItem(TOKEN_ITEM);
  const response = await fetch(BASE + path + queryText(query), {
    method,
    headers: token === null ? {} : { Authorization: `Bearer ${token}` },
    body: body === undefined ? null : JSON.stringify(body),
    cache: "no-store",
    signal,
  }).catch(() => {
    const outcome = method === "GET" ? "" : ", so the change may or may not have been made";
    throw new ApiError("unreachable", `the node does not answer${outcome}`);
  });
  if (response.ok) return response;
  const error = await errorOf(response);
  if (response.status === 401) {
    credentials.dispatchEvent(new CustomEvent("refused", { detail: messageOf(error) }));
  }
  throw error;
}

/** @param {string} path @param {Options} [options] */
export async function requestText(path, options = {}) {
  const deadline = AbortSignal.timeout(TIMEOUT_MS);
  const signal = options.signal ? AbortSignal.any([options.signal, deadline]) : deadline;
  return (await send(path, { ...options, signal })).text();
}

/** @param {string} path @param {Options} [options] @returns {Promise<unknown>} */
export async function request(path, options) {
  /** @type {unknown} */
  const answer = JSON.parse(await requestText(path, options));
  return answer;
}
