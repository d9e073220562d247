/** What the clients saw during one step, and whether that is within the step's limits. */

export interface Failure {
  /** When the request was sent, in UTC. */
  readonly at: string;
  readonly tookMs: number;
  readonly client: string;
  readonly reason: string;
}

export interface Requests {
  count: number;
  readonly failures: Failure[];
}

export interface Pause {
  readonly ms: number;
  readonly from: string;
  readonly client: string;
}

export interface Report {
  readonly http: Requests;
  readonly dns: Requests;
  /** The longest time between two acknowledged writes of one client. */
  readonly pause: Pause;
  /** Acknowledged writes that the cluster no longer has. */
  readonly lostWrites: { readonly ofThisStep: number; readonly earlier: number };
  readonly providers: number;
  readonly lostProviders: number;
  /** Providers that left after they had given up their own lease. */
  readonly givenUp: number;
  /** Which consumer lost which providers, and when. */
  readonly disappearances: readonly string[];
  /** What had not recovered at the end. */
  readonly unsettled: readonly string[];
}

/** What a step may cost. Each kind includes the ones before it. */
export type Cost = "nothing" | "requests" | "recent state";

const pauseMsMax = 1_000;

export function brokenLimits(report: Report, cost: Cost): readonly string[] {
  const { http, pause, lostWrites, lostProviders, givenUp, unsettled } = report;
  const [isSeamless, keepsState] = [cost === "nothing", cost !== "recent state"];
  return [
    ...unsettled,
    (lostWrites.earlier > 0 || (keepsState && lostWrites.ofThisStep > 0)) && "acknowledged writes were lost",
    ((keepsState && lostProviders > 0) || (isSeamless && givenUp > 0)) && "living providers were lost",
    isSeamless && pause.ms > pauseMsMax && `writes paused for more than ${pauseMsMax} ms`,
    isSeamless && http.failures.length > 0 && "HTTP requests failed",
  ].filter((limit) => limit !== false);
}

export function linesOf(report: Report): readonly string[] {
  const { http, dns, pause, lostWrites, providers, lostProviders, givenUp, disappearances } = report;
  return [
    ...requestLines("HTTP requests", http),
    ...requestLines("DNS queries", dns),
    `longest pause of writes: ${pause.ms} ms, from ${pause.from} (${pause.client})`,
    `acknowledged writes lost: ${lostWrites.ofThisStep} of this step, ${lostWrites.earlier} of earlier steps`,
    `living providers lost: ${lostProviders} of ${providers}, and ${givenUp} that gave up their own lease`,
    ...disappearances.slice(0, 8).map((line) => `  ${line}`),
  ];
}

function requestLines(title: string, { count, failures }: Requests): readonly string[] {
  const byReason = Map.groupBy(failures, ({ reason }) => reason);
  return [
    `${title}: ${count}, failed: ${failures.length}`,
    ...[...byReason].flatMap(([reason, same]) =>
      same.length > 5
        ? `  ${same[0]!.at} to ${same.at(-1)!.at} ${same.length} x ${reason}`
        : same.map(({ at, client, tookMs }) => `  ${at} ${reason} (${client}, after ${tookMs} ms)`),
    ),
  ];
}

/** In UTC, as in the members' logs. */
export function timeOfDay(agoMs = 0): string {
  return new Date(Date.now() - agoMs).toISOString().slice(11, 23);
}
