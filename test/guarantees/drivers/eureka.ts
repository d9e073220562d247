import { host, type Driver, type Endpoint } from "../driver.ts";
import { ask, noKeys, onlyPolls, repeating } from "../driver-parts.ts";
import { httpRefusal } from "../refusal.ts";

interface Application {
  readonly name: string;
  readonly instance: readonly { readonly status: string; readonly port: { readonly $: number } }[];
}

/** Clients fetch all applications. */
async function list(at: Endpoint, service: string): Promise<readonly number[]> {
  const response = await ask(at, "/eureka/apps", { headers: { Accept: "application/json" } });
  const { applications } = (await response.json()) as { applications: { application: Application[] } };
  const instances =
    applications.application.find(({ name }) => name === service.toUpperCase())?.instance ?? [];
  return instances.filter(({ status }) => status === "UP").map(({ port }) => port.$);
}

async function statusOf(at: Endpoint, field: string): Promise<string> {
  const xml = await (await ask(at, "/eureka/status")).text();
  return new RegExp(`<${field}>(.*)</${field}>`).exec(xml)![1]!;
}

export const drivers: readonly Driver[] = [
  {
    title: "Eureka",
    list,
    provide: (at, service, port) => {
      const body = JSON.stringify({ instance: { instanceId: `p${port}`, hostName: host, port } });
      return repeating(() => ask(at, `/eureka/apps/${service.toUpperCase()}`, { method: "POST", body }));
    },
    subscribe: onlyPolls,
    store: noKeys,
    members: {
      views: {
        replicas: {
          shows: "others",
          healthy: async (at) => (await statusOf(at, "available-replicas")).split(",").length - 1,
        },
        status: { shows: "itself", healthy: async (at) => Number((await statusOf(at, "status")) === "UP") },
      },
    },
    refusalOf: httpRefusal,
    exceptions: {},
  },
];
