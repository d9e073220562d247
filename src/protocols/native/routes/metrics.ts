/** What Prometheus reads: figures, and what `diagnosis/` says is wrong. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { serviceJson } from "../schema/render.ts";
import { onCheck, problemsSeenByOne } from "../../../api/diagnosis/cluster.ts";
import { problemsOfService } from "../../../api/diagnosis/service.ts";
import type { Verdict } from "../../../api/diagnosis/verdict.ts";
import { renderServices, type MeasuredService } from "../../../base/observability/service-metrics.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { text } from "../../../serving/listeners/http/response.ts";
import { server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import type { Core } from "../../../serving/contract.ts";
import { allServices, clusterResource } from "../../../serving/rights.ts";
import { clusterFacts } from "./cluster.ts";
import { largest } from "./usage.ts";
import { renderUsage } from "../../../base/observability/usage-metrics.ts";
import { problemsOfQuota, problemsOfToken } from "../../../api/diagnosis/teams.ts";
import type { MachineView } from "../../../state/machine/view.ts";

export const metrics: Endpoint = server({
  id: "metrics",
  policy: policies.inspectMember,
  path: "/metrics",
  summary:
    "Metrics of this member, for Prometheus. Per-service metrics are only for tokens that cover all services.",
  answers: [
    { status: 200, description: "Prometheus text format.", schema: null, mediaTypes: ["text/plain"] },
  ],
  handle: async ({ core }, _, __, caller) => {
    const { metrics: ofMember, member, memberId } = core;
    const services = member === null ? [] : await measured(core.own.view);
    const problems = [
      ...(await problemsOfMembers(core)),
      ...services.flatMap((one) => one.problems),
      ...(member === null ? [] : problemsOfTeams(core.own.view)),
    ];
    const parts = [await ofMember.render(problems)];
    if (caller.rights.sees(allServices)) parts.push(await renderServices(memberId, services));
    if (member !== null && caller.rights.sees(clusterResource)) {
      const { view } = caller;
      const namespace = await largest(view.usage.accounts("namespace"));
      const token = await largest(view.usage.accounts("token"));
      parts.push(await renderUsage(memberId, { namespace, token }, view.quotas()));
    }
    return text(200, parts.join("\n"), ofMember.contentType);
  },
});

async function problemsOfMembers(core: Core): Promise<readonly Verdict[]> {
  const { member, memberId } = core;
  if (member !== null) return problemsSeenByOne(await clusterFacts(core.own), member.staleMs());
  return core.readiness().map((check) => onCheck(memberId, check));
}

function problemsOfTeams(registry: MachineView): readonly Verdict[] {
  const ofTokens = [...registry.administration.tokens.all()].flatMap(({ name, lifetimeMs, secret }) =>
    problemsOfToken({ name, lifetimeMs, expiresAtMs: secret.expiresAt }, Date.now()),
  );
  return [...registry.quotas().flatMap(problemsOfQuota), ...ofTokens];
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
        const problems = problemsOfService(serviceJson(service), Date.now());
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
