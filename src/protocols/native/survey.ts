/**
 * What `api/diagnosis/` finds wrong with this member, its cluster and all services, whatever the token of the request.
 */

import type { Steps } from "../../base/lib/steps.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import type { ServingCore } from "../../serving/contract.ts";
import { endingAmong } from "../../serving/clients/ending-credentials.ts";
import { serviceJson } from "./schema/render.ts";
import { onCheck, problemsSeenByOne } from "../../api/diagnosis/cluster.ts";
import { holdsOf, isOnlyHeld } from "../../api/diagnosis/holds.ts";
import { problemsOfService } from "../../api/diagnosis/service.ts";
import type { Verdict } from "../../api/diagnosis/verdict.ts";
import type { MeasuredService } from "../../serving/metrics/service-metrics.ts";
import type { RegistryView } from "../../state/registry/view.ts";
import { clusterFacts } from "./routes/cluster.ts";
import { problemOfCredential, problemsOfQuota, problemsOfToken } from "../../api/diagnosis/teams.ts";
import type { MachineView } from "../../state/machine/view.ts";

export async function survey(core: ServingCore) {
  const { member, memberId, own } = core;
  if (member === null)
    return {
      services: [],
      holds: [],
      ending: [],
      problems: core.readiness().map((check) => onCheck(memberId, check)),
    };
  const services = await ownWorkInTurns(measured(own.view));
  const cluster = await clusterFacts(own);
  // Only the clients of this member, so that a scrape asks no other member for its list.
  const ending = endingAmong(core.endingCredentials.report().uses).inUse;
  const problems = [
    ...problemsSeenByOne(cluster, member.staleMs()),
    // `expiry_held` covers these. Otherwise a hold in one namespace would look like mass expiry in any.
    ...services.flatMap((one) =>
      one.problems.filter(({ code }) => code !== "service_protected" || !one.isOnlyHeld),
    ),
    ...problemsOfTeams(own.view),
    ...ending.map((one) => problemOfCredential(one, Date.now())),
  ];
  // The clock of a member that is behind stands still, so its holds would never end.
  return {
    services,
    problems,
    ending,
    holds: member.downReason()?.isOtherBetter === true ? [] : holdsOf(cluster),
  };
}

function problemsOfTeams(registry: MachineView): readonly Verdict[] {
  const ofTokens = [...registry.administration.tokens.all()].flatMap(({ name, lifetimeMs, secret }) =>
    problemsOfToken({ name, lifetimeMs, expiresAtMs: secret.expiresAt }, Date.now()),
  );
  return [...registry.quotas().flatMap(problemsOfQuota), ...ofTokens];
}

const servicesPerStep = 500;

type Surveyed = MeasuredService & { readonly isOnlyHeld: boolean };

function* measured(registry: RegistryView): Steps<readonly Surveyed[]> {
  const found: Surveyed[] = [];
  for (const { name: namespace } of registry.namespaces()) {
    let after: string | null = null;
    do {
      const page = registry.services(namespace, { prefix: "", after, limit: servicesPerStep });
      for (const service of page) {
        const { name, instances } = service;
        const shown = serviceJson(service, registry);
        const problems = problemsOfService(shown, Date.now());
        // A service that was stopped on purpose has no metrics, or each short-lived job would leave one behind.
        if (instances.total > 0 || problems.length > 0)
          found.push({ namespace, name, up: instances.up, problems, isOnlyHeld: isOnlyHeld(shown) });
      }
      after = page.length < servicesPerStep ? null : page.at(-1)!.name;
      yield;
    } while (after !== null);
  }
  return found;
}
