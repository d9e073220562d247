/** What Prometheus reads: figures, and what `diagnosis/` says is wrong. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { onCheck, problemsSeenByOne } from "../../diagnosis/cluster.ts";
import { problemsOfService } from "../../diagnosis/service.ts";
import type { Verdict } from "../../diagnosis/verdict.ts";
import { renderServices, type MeasuredService } from "../../observability/service-metrics.ts";
import type { RegistryView } from "../../registry/view.ts";
import { text } from "../../ports/answer.ts";
import { server, type Endpoint } from "../../ports/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import type { ServerState } from "../../ports/server-state.ts";
import { clusterFacts } from "./cluster.ts";
import { readinessOf } from "./health.ts";

export const metrics: Endpoint = server({
  id: "metrics",
  policy: policies.inspectMember,
  path: "/metrics",
  summary:
    "Metrics of this member, for Prometheus. Those of single services are only for tokens without a limit.",
  answers: [
    { status: 200, description: "Prometheus text format.", schema: null, mediaTypes: ["text/plain"] },
  ],
  handle: async (state, _, __, { isLimited }) => {
    const { metrics: ofMember, running, memberId } = state;
    const services = running === null ? [] : await measured(running.member.registry);
    const problems = [...(await problemsOfMembers(state)), ...services.flatMap((one) => one.problems)];
    const parts = [await ofMember.render(problems)];
    if (!isLimited) parts.push(await renderServices(memberId, services));
    return text(200, parts.join("\n"), ofMember.contentType);
  },
});

async function problemsOfMembers(state: ServerState): Promise<readonly Verdict[]> {
  const { running, memberId } = state;
  if (running !== null) return problemsSeenByOne(await clusterFacts(running), running.member.staleMs());
  return readinessOf(state).map((check) => onCheck(memberId, check));
}

/** There may be 100,000 services, so other work gets its turn after so many. */
const servicesPerTurn = 500;

async function measured(registry: RegistryView): Promise<readonly MeasuredService[]> {
  const found: MeasuredService[] = [];
  for (const { name: namespace } of registry.namespaces()) {
    let after: string | null = null;
    do {
      const page = registry.services(namespace, { prefix: "", after, limit: servicesPerTurn });
      for (const service of page) {
        const { name, instances } = service;
        const problems = problemsOfService(service, Date.now());
        // A service that was stopped on purpose has no metrics, or each short-lived job would leave one behind.
        if (instances.total > 0 || problems.length > 0)
          found.push({ namespace, name, up: instances.up, problems });
      }
      after = page.length < servicesPerTurn ? null : page.at(-1)!.name;
      await nextTurn();
    } while (after !== null);
  }
  return found;
}
