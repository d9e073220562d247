import type { Driver } from "../driver.ts";
import { ask, noKeys, noMembers, onlyPolls, onlyReads, portsIn } from "../driver-parts.ts";
import { httpRefusal } from "../refusal.ts";

export const drivers: readonly Driver[] = [
  {
    title: "text",
    list: async (at, service) => portsIn((await (await ask(at, `/text/${service}`)).text()).split("\n")),
    provide: onlyReads,
    subscribe: onlyPolls,
    store: noKeys,
    members: noMembers,
    refusalOf: httpRefusal,
    exceptions: {},
  },
];
