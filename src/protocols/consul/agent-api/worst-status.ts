/** Sums up the checks of a service for `/v1/agent/health`, which members and agents both serve. */

/** From the worst to the best, with the HTTP status that load balancers get. */
export const httpStatuses = { maintenance: 503, critical: 503, warning: 429, passing: 200 } as const;
type Health = keyof typeof httpStatuses;

export function worstOf(all: readonly string[]): Health {
  return (Object.keys(httpStatuses) as Health[]).find((health) => all.includes(health)) ?? "passing";
}
