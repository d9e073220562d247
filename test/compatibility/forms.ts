/** Sends a request in other forms to a real server and to Rollcall. If the real server accepts a form, both must agree. */

import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { waitFor } from "../support/time/wait-for.ts";

type Pairs = Readonly<Record<string, string>>;

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly query?: Pairs;
  readonly form?: Pairs;
  readonly json?: unknown;
  /** The parameter that holds `json`, if it is not the body. */
  readonly jsonIn?: string;
  readonly text?: string;
  /** They replace the usual header with the token. `$TOKEN` stands for the token, also in parameters. */
  readonly headers?: Pairs;
}

export interface Story {
  readonly before?: readonly Request[];
  /** Only this request changes its form. */
  readonly request: Request;
  /** Reads that show its effect. */
  readonly reads?: readonly Request[];
  readonly cleanUp?: readonly Request[];
  readonly triesTokens?: true;
}

interface Server {
  readonly at: string;
  readonly token: string;
}

interface Comparison {
  readonly real: Server;
  readonly rollcall: Server;
  readonly tokenHeaders: Pairs;
  /** `n` is new for each form, for names of its own. */
  readonly stories: (n: number) => Readonly<Record<string, Story>>;
  /** A reviver that drops the values which differ between any two servers. */
  readonly comparable: (key: string, value: unknown) => unknown;
  /** How long the real server may take to show a write. */
  readonly lagMs?: number;
  /** The forms that differ on purpose, by the reason. Each pattern must match a form that differs. */
  readonly intended: Readonly<Record<string, RegExp>>;
}

type Forms<Value> = Generator<readonly [name: string, form: Value]>;

/** TypeScript does not know it yet. */
const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };

/** A double rounds it. */
const long = "1234567890123456789";

function otherCases(name: string): readonly string[] {
  const snake = name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, "_").toLowerCase();
  const camel = name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return [...new Set([name, name.toLowerCase(), name.toUpperCase(), snake, camel])].slice(1);
}

function* fieldForms<Value>(
  fields: Readonly<Record<string, Value>>,
  valueForms: (value: Value) => Forms<Value>,
): Forms<Record<string, Value>> {
  for (const [key, value] of Object.entries(fields)) {
    const { [key]: _, ...others } = fields;
    yield [`.${key} missing`, others];
    for (const other of otherCases(key)) yield [`.${key} named ${other}`, { ...others, [other]: value }];
    for (const [name, form] of valueForms(value)) yield [`.${key}${name}`, { ...fields, [key]: form }];
  }
}

function* jsonForms(value: unknown): Forms<unknown> {
  yield [" null", null];
  if (Array.isArray(value)) {
    for (const [i, item] of value.entries())
      for (const [name, form] of jsonForms(item)) yield [`.${i}${name}`, value.with(i, form)];
  } else if (typeof value === "number") {
    yield [" as string", String(value)];
    yield [" with fraction", rawJSON(value.toFixed(2))];
    yield [" as string with fraction", value.toFixed(2)];
    yield [" with exponent", rawJSON(value.toExponential())];
    yield [" of 64 bits", rawJSON(long)];
  } else if (typeof value === "boolean") {
    yield [" as string", String(value)];
    yield [" as number", Number(value)];
  } else if (typeof value === "string") {
    if (/^(?:true|false|\d+(?:\.\d+)?)$/.test(value)) yield [" without quotes", rawJSON(value)];
  } else yield* fieldForms(value as Record<string, unknown>, jsonForms);
}

function* parameterForms(value: string): Forms<string> {
  yield value === "" ? [" true", "true"] : [" empty", ""];
  if (/^\d+$/.test(value)) {
    yield [" with fraction", `${value}.0`];
    yield [" with leading zero", `0${value}`];
    yield [" of 64 bits", long];
  }
  if (value === "true" || value === "false") {
    yield [" in capitals", value.toUpperCase()];
    yield [" as number", value === "true" ? "1" : "0"];
  }
}

/** Every server gets the places of all servers. */
function* tokenForms({ method, query, json, text }: Request): Forms<Partial<Request>> {
  const headers = [
    "Authorization",
    "Token",
    "Grpc-Metadata-Token",
    "Grpc-Metadata-Authorization",
    "X-Consul-Token",
    "accessToken",
  ];
  for (const header of headers)
    for (const value of ["$TOKEN", "Bearer $TOKEN", "bearer $TOKEN"])
      yield [`token in ${header}: ${value}`, { headers: { [header]: value } }];
  for (const name of ["token", "accessToken"]) {
    const inQuery = { query: { ...query, [name]: "$TOKEN" } };
    yield [`token in query.${name}`, { ...inQuery, headers: {} }];
    yield [`token beside empty query.${name}`, { query: { ...query, [name]: "" } }];
    for (const header of headers)
      yield [`token in query.${name} beside empty ${header}`, { ...inQuery, headers: { [header]: "" } }];
    if (method !== "GET" && (json ?? text) === undefined)
      yield [`token in form.${name}`, { form: { [name]: "$TOKEN" }, headers: {} }];
  }
}

/** Each form differs from the request in one way. The first is the request itself. */
function* formsOf({ request, triesTokens }: Story): Forms<Partial<Request>> {
  const { method, path, query, json, jsonIn, text } = request;
  yield ["unchanged", {}];
  for (const [i, { index }] of [...path.matchAll(/\//g)].entries())
    yield [`slash ${i + 1} doubled`, { path: `${path.slice(0, index)}/${path.slice(index)}` }];
  yield ["trailing slash", { path: path.endsWith("/") ? path.slice(0, -1) : `${path}/` }];
  if (json !== undefined) for (const [name, form] of jsonForms(json)) yield [`json${name}`, { json: form }];
  for (const [name, form] of fieldForms(query ?? {}, parameterForms)) yield [`query${name}`, { query: form }];
  const hasBody = jsonIn === undefined && (json ?? text) !== undefined;
  if (query !== undefined && method !== "GET" && !hasBody)
    yield ["query as form", { query: {}, form: query }];
  if (triesTokens) yield* tokenForms(request);
}

async function send({ at, token }: Server, { tokenHeaders, comparable }: Comparison, request: Request) {
  const { method, path, form, json, jsonIn, headers = tokenHeaders } = request;
  const filled = (pairs: Pairs = {}): Pairs =>
    Object.fromEntries(Object.entries(pairs).map(([name, value]) => [name, value.replace("$TOKEN", token)]));
  const query = new URLSearchParams({
    ...filled(request.query),
    ...(jsonIn && { [jsonIn]: JSON.stringify(json) }),
  });
  const isJson = json !== undefined && jsonIn === undefined;
  const response = await fetch(`http://${at}${path}${query.size > 0 ? "?" : ""}${query.toString()}`, {
    method,
    signal: AbortSignal.timeout(30_000),
    headers: {
      Accept: "application/json",
      ...(isJson && { "Content-Type": "application/json" }),
      ...filled(headers),
    },
    body: isJson ? JSON.stringify(json) : form ? new URLSearchParams(filled(form)) : (request.text ?? null),
  });
  const text = (await response.text()).trim();
  if (!response.ok) return "refused";
  if (!/^[[{]/.test(text)) return text;
  return JSON.parse(text, (key, value: unknown, context?: { readonly source: string }) =>
    comparable(key, typeof value === "number" && value > Number.MAX_SAFE_INTEGER ? context?.source : value),
  ) as unknown;
}

/** The response and the reads of the real server, and those of Rollcall. Null if the real server refuses the request. */
async function outcomesOf(comparison: Comparison, { before = [], request, reads = [], cleanUp = [] }: Story) {
  const { real, rollcall, lagMs = 0 } = comparison;
  const sendAll = async (server: Server, requests: readonly Request[]): Promise<unknown[]> => {
    const responses = [];
    for (const one of requests) responses.push(await send(server, comparison, one));
    return responses;
  };
  expect(await sendAll(real, before)).not.toContain("refused");
  // Consul refuses some forms by closing the connection.
  const response = await send(real, comparison, request).catch(() => "refused");
  if (response === "refused") return sendAll(real, cleanUp).then(() => null);
  await sendAll(rollcall, before);
  const ours = await sendAll(rollcall, [request, ...reads]);
  let theirs: unknown[] = [];
  const agrees = async (): Promise<boolean> => {
    const isRead = request.method === "GET";
    theirs = isRead ? await sendAll(real, [request]) : [response, ...(await sendAll(real, reads))];
    return isDeepStrictEqual(ours, theirs);
  };
  // The caller reports the difference.
  await waitFor(agrees, { what: "the servers agree", withinMs: lagMs }).catch(() => {});
  await Promise.all([sendAll(real, cleanUp), sendAll(rollcall, cleanUp)]);
  return { theirs, ours };
}

/** Prints how many forms it has tried. */
export async function expectSameResults(comparison: Comparison): Promise<void> {
  const { stories, intended } = comparison;
  const differing: string[] = [];
  let [tried, accepted] = [0, 0];
  for (const [title, sample] of Object.entries(stories(0)))
    for (const i of [...formsOf(sample)].keys()) {
      const story = stories((tried += 1))[title]!;
      const [form, changes] = [...formsOf(story)][i]!;
      const name = `${title}: ${form}`;
      const outcomes = await outcomesOf(comparison, { ...story, request: { ...story.request, ...changes } });
      if (i === 0) expect.soft(outcomes, `the real server accepts ${name}`).not.toBeNull();
      if (outcomes === null) continue;
      accepted += 1;
      if (isDeepStrictEqual(outcomes.ours, outcomes.theirs)) continue;
      differing.push(name);
      if (!Object.values(intended).some((pattern) => pattern.test(name)))
        expect.soft(outcomes.ours, name).toStrictEqual(outcomes.theirs);
      // All other forms of the request would repeat this difference.
      if (i === 0) break;
    }
  process.stdout.write(
    `${tried} forms, ${accepted} accepted by the real server, ${differing.length} differ\n`,
  );
  for (const [reason, pattern] of Object.entries(intended))
    expect.soft(differing, reason).toContainEqual(expect.stringMatching(pattern));
}
