import { onTestFinished } from "vitest";
import {
  host,
  type Driver,
  type Endpoint,
  type MemberView,
  type Provider,
  type Subscriber,
} from "../driver.ts";
import { StatusError, type Refusal } from "../refusal.ts";

/** Only a key may be missing. */
async function ask({ ports, token }: Endpoint, path: string, init: RequestInit = {}): Promise<Response> {
  const headers = { "X-Consul-Token": token };
  const response = await fetch(`http://127.0.0.1:${ports[0]}/v1/${path}`, { headers, ...init });
  if (response.ok || (response.status === 404 && path.startsWith("kv/"))) return response;
  throw new StatusError(response.status, await response.text());
}

async function portsIn(response: Response): Promise<number[]> {
  const entries = (await response.json()) as readonly { readonly Service: { readonly Port: number } }[];
  return entries.map(({ Service }) => Service.Port);
}

async function provide(at: Endpoint, Name: string, Port: number): Promise<Provider> {
  const service = { ID: `${Name}-p${Port}`, Name, Address: host, Port, Check: { TTL: "10m" } };
  const register = async (): Promise<void> => {
    await ask(at, "agent/service/register", { method: "PUT", body: JSON.stringify(service) });
    await ask(at, `agent/check/pass/service:${service.ID}`, { method: "PUT" });
  };
  await register();
  return { reconnect: register };
}

function addCheck(at: Endpoint, check: object): Promise<Response> {
  return ask(at, "agent/check/register", { method: "PUT", body: JSON.stringify({ ...check, TTL: "10m" }) });
}

async function subscribe(at: Endpoint, service: string): Promise<Subscriber> {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const state = { index: "0", notices: 0, ports: [] as number[] };
  const poll = async (): Promise<void> => {
    const response = await ask(at, `health/service/${service}?passing&index=${state.index}`, {
      signal: stop.signal,
    });
    state.notices += 1;
    state.index = response.headers.get("X-Consul-Index") ?? "0";
    state.ports = await portsIn(response);
  };
  await poll();
  const follow = async (): Promise<never> => {
    for (;;) await poll();
  };
  return {
    notices: () => state.notices,
    ports: () => state.ports,
    ended: follow().catch((error: unknown) => error),
  };
}

/** Consul has 500 for every failure of the server, so only the text tells a refusal from a bug. */
function refusalOf(error: Error): Refusal | null {
  if (!(error instanceof StatusError)) return null;
  if (error.status === 403) return "denied";
  const hasNoLeader =
    /^500 (?:No cluster leader$|This member has not heard from a leader since it started|.* cannot ask a leader now|this member may be \d+ ms behind)/;
  return hasNoLeader.test(error.message) ? "unavailable" : null;
}

/** `isHealthy` gets each item of the list at this path. */
function listed(path: string, isHealthy: (item: Readonly<Record<string, unknown>>) => boolean): MemberView {
  const healthy = async (at: Endpoint): Promise<number> => {
    // The health of the cluster comes with 429 if a member has failed.
    const response = await fetch(`http://127.0.0.1:${at.ports[0]}/v1/${path}`, {
      headers: { "X-Consul-Token": at.token },
    });
    const body = JSON.parse(await response.text());
    // The caller's machine is an agent, but no member.
    return (body.Servers ?? body).filter(
      (item: Record<string, unknown>) =>
        ![item["Node"], item["Addr"]].includes("127.0.0.1") && isHealthy(item),
    ).length;
  };
  return { shows: "all", healthy };
}

const views = {
  "agent/members": listed("agent/members", ({ Status }) => Status === 1),
  "the service consul": listed("health/service/consul?passing&stale", () => true),
  serfHealth: listed("health/state/any?stale", ({ Status }) => Status === "passing"),
  autopilot: listed("operator/autopilot/health?stale", ({ Healthy }) => Healthy === true),
};

export const drivers: readonly Driver[] = [
  {
    title: "Consul",
    // Without `stale` a read needs a leader, as in Consul.
    list: async (at, service) => portsIn(await ask(at, `health/service/${service}?passing&stale`)),
    provide,
    subscribe,
    store: {
      put: async (at, name, body) => {
        await ask(at, `kv/${name}`, { method: "PUT", body });
      },
      get: async (at, name) => {
        const response = await ask(at, `kv/${name}?raw&stale`);
        return response.ok ? response.text() : null;
      },
    },
    members: { views },
    refusalOf,
    subjects: {
      "the checks of one machine": {
        write: (at, Name) => addCheck(at, { Name }),
        read: async (at) => (await ask(at, "agent/checks")).text(),
      },
      "the checks of one instance": {
        // An instance can have 64 checks, so the first client replaces the one that it has.
        write: (at, Name, port) =>
          addCheck(at, {
            ID: Name === "client-0" ? `service:web-p${port}` : Name,
            Name,
            ServiceID: `web-p${port}`,
          }),
        read: async (at) => (await ask(at, "health/checks/web")).text(),
      },
      "the events": {
        write: (at, mark) => ask(at, `event/fire/web-${mark}`, { method: "PUT" }),
        read: async (at) => (await ask(at, "event/list")).text(),
      },
    },
    exceptions: {},
  },
];
