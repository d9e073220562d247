import { request, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import { host, type Driver, type Endpoint, type Subscriber } from "../driver.ts";
import { httpRefusal, StatusError } from "../refusal.ts";

interface Listed {
  readonly id: string;
  readonly port: number;
  readonly status: string;
}

async function ask<Body>(
  { url, token }: Endpoint,
  method: string,
  path: string,
  body?: object,
): Promise<Body> {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(url + path, {
    method,
    headers,
    body: body === undefined ? null : JSON.stringify(body),
  });
  if (!response.ok) throw new StatusError(response.status, await response.text());
  return (await response.json()) as Body;
}

/** Calls `heard` with each line of a stream. Resolves after the first. */
async function follow<Line>(
  { url, token }: Endpoint,
  path: string,
  first: object | null,
  heard: (line: Line) => void,
) {
  const ndjson = "application/x-ndjson";
  const headers = { Authorization: `Bearer ${token}`, Accept: ndjson, "Content-Type": ndjson };
  const outgoing = request(url + path, { method: first === null ? "GET" : "POST", headers, agent: false });
  onTestFinished(() => void outgoing.destroy());
  if (first === null) outgoing.end();
  else outgoing.write(`${JSON.stringify(first)}\n`);
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    outgoing.on("response", resolve).on("error", reject),
  );
  if (response.statusCode !== 200) throw new StatusError(response.statusCode!, path);
  const lines = createInterface(response).on("error", () => {});
  lines.on("line", (line) => heard(JSON.parse(line) as Line));
  const ended = new Promise((resolve) => response.once("end", resolve));
  await new Promise((resolve) => lines.once("line", resolve));
  return { ended, close: () => outgoing.destroy() };
}

const instancesPath = (service: string): string => `/v1/services/${service}/instances`;
const portsOf = (instances: readonly Listed[]): number[] =>
  instances.filter(({ status }) => status === "up").map(({ port }) => port);

async function list(at: Endpoint, service: string): Promise<readonly number[]> {
  return portsOf((await ask<{ instances: Listed[] }>(at, "GET", instancesPath(service))).instances);
}

async function register(at: Endpoint, service: string, port: number): Promise<object> {
  const id = `p${port}`;
  const path = `${instancesPath(service)}/${id}`;
  const { instance } = await ask<{ instance: { incarnation: number } }>(at, "PUT", path, {
    host,
    port,
    session: "s",
  });
  return { service, id, incarnation: instance.incarnation };
}

interface WatchLine {
  readonly type: string;
  readonly id: string;
  readonly instance: Listed;
  readonly services: Record<string, Listed[]>;
}

async function watch(at: Endpoint, service: string): Promise<Subscriber> {
  const known = new Map<string, Listed>();
  let notices = 0;
  const { ended } = await follow<WatchLine>(at, `/v1/watch?service=${service}`, null, (line) => {
    if (line.type === "snapshot") for (const one of line.services[service] ?? []) known.set(one.id, one);
    else if (line.type === "put") known.set(line.instance.id, line.instance);
    else if (line.type === "delete") known.delete(line.id);
    else return;
    notices += 1;
  });
  return { notices: () => notices, ports: () => portsOf([...known.values()]), ended };
}

async function poll(at: Endpoint, service: string): Promise<Subscriber> {
  const next = (query: string) =>
    ask<{ revision: number; instances: Listed[] }>(at, "GET", instancesPath(service) + query);
  let last = await next("");
  let notices = 0;
  const pollOn = async (): Promise<void> => {
    for (;;) {
      const before = last.revision;
      last = await next(`?afterRevision=${before}&waitMs=600000`);
      // The member has ended the wait early. The response tells the age of its list.
      if (last.revision === before) return;
      notices += 1;
    }
  };
  return {
    notices: () => notices,
    ports: () => portsOf(last.instances),
    ended: pollOn().catch((error: unknown) => error),
  };
}

/** `field`: where the API has the value. */
function storeAt(pathOf: (name: string) => string, field: string): Driver["store"] {
  return {
    put: async (at, name, value) => {
      await ask(at, "PUT", pathOf(name), { [field]: value });
    },
    get: async (at, name) => {
      try {
        return (await ask<Record<string, string>>(at, "GET", pathOf(name)))[field]!;
      } catch (error) {
        if ((error as Error).message.includes('"code": "not_found"')) return null;
        throw error;
      }
    },
  };
}

const ownHealth = { lacks: "`/v1/cluster` has the facts about the members, and `doctor` judges them" };

export const drivers: readonly Driver[] = [
  {
    title: "HTTP API with streams",
    list,
    provide: async (at, service, port) => {
      const connect = async () =>
        follow(at, "/v1/presence", { instances: [await register(at, service, port)] }, () => {});
      const first = await connect();
      const reconnect = async (): Promise<void> => {
        first.close();
        await connect();
      };
      return { reconnect, ended: first.ended, hasPresence: true };
    },
    subscribe: watch,
    store: storeAt((name) => `/v1/keys/consul/value?key=${name}`, "value"),
    members: ownHealth,
    refusalOf: httpRefusal,
    // The stream ends.
    endsWithoutReason: ["denied", "unavailable"],
    exceptions: {
      sendsSubscribersAway:
        "every `sync` event tells the age of the data, and the client chooses when to move",
    },
  },
  {
    title: "HTTP API with polling",
    list,
    provide: async (at, service, port) => {
      await register(at, service, port);
      return {
        reconnect: async () => {
          await register(at, service, port);
        },
      };
    },
    subscribe: poll,
    store: storeAt((name) => `/v1/configurations/G/${name}`, "content"),
    members: ownHealth,
    refusalOf: httpRefusal,
    // The long poll returns early.
    endsWithoutReason: ["unavailable"],
    subjects: {
      "the metadata of one instance": {
        write: (at, mark, port) =>
          ask(at, "PATCH", `${instancesPath("web")}/p${port}`, { metadata: { [mark]: "v" } }),
        read: async (at) => JSON.stringify(await ask(at, "GET", instancesPath("web"))),
      },
    },
    exceptions: {},
  },
];
