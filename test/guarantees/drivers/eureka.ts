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
    refusalOf: httpRefusal,
    exceptions: {},
  },
];
