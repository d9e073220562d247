import { XdsClient, type Answer } from "../../support/clients/xds-client.ts";
import type { Driver, Endpoint, Subscriber } from "../driver.ts";
import { noKeys, noMembers, onlyReads } from "../driver-parts.ts";
import { grpcRefusal } from "../refusal.ts";

interface Assignment {
  readonly endpoints?: readonly {
    readonly lb_endpoints: readonly {
      readonly endpoint: { readonly address: { readonly socket_address: { readonly port_value: number } } };
      readonly health_status?: number;
    }[];
  }[];
}

function portsOf({ resources }: Answer): readonly number[] {
  return ((resources[0] as Assignment).endpoints ?? [])
    .flatMap((locality) => locality.lb_endpoints)
    .filter((one) => one.health_status === undefined)
    .map(({ endpoint }) => endpoint.address.socket_address.port_value);
}

function open({ ports, token }: Endpoint, service: string): XdsClient {
  const client = new XdsClient(ports[0]!, { token });
  client.ask("endpoints", [service]);
  return client;
}

async function list(at: Endpoint, service: string): Promise<readonly number[]> {
  const client = open(at, service);
  try {
    return portsOf(await client.next());
  } finally {
    client.end();
  }
}

async function subscribe(at: Endpoint, service: string): Promise<Subscriber> {
  const client = open(at, service);
  let last = await client.take([service]);
  let notices = 0;
  const follow = async (): Promise<void> => {
    for (;;) {
      last = await client.take([service]);
      notices += 1;
    }
  };
  return {
    notices: () => notices,
    ports: () => portsOf(last),
    ended: follow()
      .catch((error: unknown) => error)
      .finally(() => client.end()),
  };
}

export const drivers: readonly Driver[] = [
  {
    title: "xDS",
    list,
    provide: onlyReads,
    subscribe,
    store: noKeys,
    members: noMembers,
    refusalOf: grpcRefusal,
    exceptions: { drainPolls: "its clients only subscribe" },
  },
];
