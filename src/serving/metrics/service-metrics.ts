/**
 * The metrics of single services and namespaces. They are made anew for each scrape, and only for tokens that may see all services,
 * because their labels have the names.
 */

import { Gauge, Registry } from "@prometheus-io/client";
import type { Verdict } from "../../api/diagnosis/verdict.ts";
import type { Json } from "../../api/types.ts";

export interface MeasuredService {
  readonly namespace: string;
  readonly name: string;
  /** Instances that are up. */
  readonly up: number;
  readonly problems: readonly Verdict[];
}

/** Each has a line or two in every scrape. */
export const measuredServicesMax = 500;

export function renderServices(
  member: string,
  services: readonly MeasuredService[],
  holds: Json<"holds">["holds"] = [],
): Promise<string> {
  const registry = new Registry();
  registry.setDefaultLabels({ member });
  const gauge = <Label extends string>(name: string, help: string, labelNames: readonly Label[]) =>
    new Gauge({ name, help, labelNames, registers: [registry] });
  const up = gauge("rollcall_service_instances_up", "Instances of this service that are up.", [
    "namespace",
    "service",
  ]);
  const problem = gauge("rollcall_service_problem", "1 for each problem of this service.", [
    "namespace",
    "service",
    "code",
    "severity",
  ]);
  const omitted = gauge(
    "rollcall_services_omitted",
    `Services without metrics of their own, because there are more than ${measuredServicesMax}. Those with problems come first.`,
    [],
  );
  const held = gauge(
    "rollcall_namespace_held_seconds",
    "For how much longer instances of this namespace are held, by cause. Absent if none is held.",
    ["namespace", "cause"],
  );
  // The cause `member` has a hold for each member, and the longest is set last.
  const parts = holds
    .flatMap(({ cause, namespaces = [] }) => namespaces.map((one) => ({ ...one, cause })))
    .sort((left, right) => left.endsInMs - right.endsInMs);
  for (const { name: namespace, cause, endsInMs } of parts.slice(-measuredServicesMax))
    held.set({ namespace, cause }, endsInMs / 1000);
  const withProblems = services.filter(({ problems }) => problems.length > 0);
  const others = services.filter(({ problems }) => problems.length === 0);
  for (const { namespace, name: service, up: number, problems } of [...withProblems, ...others].slice(
    0,
    measuredServicesMax,
  )) {
    up.set({ namespace, service }, number);
    for (const { code, severity } of problems) problem.set({ namespace, service, code, severity }, 1);
  }
  omitted.set(Math.max(0, services.length - measuredServicesMax));
  return registry.metrics();
}
