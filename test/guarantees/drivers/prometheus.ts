import type { Driver } from "../driver.ts";
import { ask, noKeys, noMembers, onlyPolls, onlyReads, portsIn } from "../driver-parts.ts";
import { httpRefusal } from "../refusal.ts";

interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export const drivers: readonly Driver[] = [
  {
    title: "Prometheus",
    list: async (at, service) => {
      const groups = (await (await ask(at, "/http_sd?status=up")).json()) as TargetGroup[];
      const ofService = groups.filter(({ labels }) => labels["__meta_rollcall_service"] === service);
      return portsIn(ofService.flatMap(({ targets }) => targets));
    },
    provide: onlyReads,
    subscribe: onlyPolls,
    store: noKeys,
    members: noMembers,
    refusalOf: httpRefusal,
    exceptions: { drainPolls: "it scrapes instances of every status, so a drain does not wait for it" },
  },
];
