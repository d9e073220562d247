import { host, type Driver } from "../driver.ts";
import { ask, noKeys, noMembers, onlyPolls, portsIn, repeating } from "../driver-parts.ts";
import { httpRefusal } from "../refusal.ts";

export const drivers: readonly Driver[] = [
  {
    title: "GeeRPC headers",
    list: async (at, service) => {
      const { headers } = await ask(at, `/_rpc_/registry/${service}`);
      return portsIn(headers.get("X-rpc-Servers")!.split(","));
    },
    provide: (at, service, port) => {
      const headers = { "X-rpc-Server": `tcp@${host}:${port}` };
      return repeating(() => ask(at, `/_rpc_/registry/${service}`, { method: "POST", headers }));
    },
    subscribe: onlyPolls,
    store: noKeys,
    members: noMembers,
    refusalOf: httpRefusal,
    exceptions: {},
  },
];
