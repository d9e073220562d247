/**
 * Asks every member at once how it is and what it knows about the others. A member that hangs does not delay
 * the result.
 */

import type { Cluster } from "../../api/types.ts";
import { problemsOf, type Survey, type View } from "../../api/diagnosis/cluster.ts";
import { isSuccessor } from "../../api/diagnosis/two-clusters.ts";
import { strangerIn, subcodeOf } from "../../client/errors.ts";
import { TransportError, type MemberResponse } from "../../client/cluster/transport.ts";
import { kindOf, reasonOf, staleMsOf, type Connection } from "./http.ts";
import { detailInFlags } from "./refusals.ts";

type Headers = Readonly<Record<string, string>>;

/** Their responses lack what a diagnosis needs. */
const unsupportedRelease = /^(?:0\.1|1\.[0-3])\./;

/** Each member gets `waitMs`. Also asks members that only other members have named. */
export async function survey(connection: Connection, waitMs: number, headers: Headers = {}): Promise<Survey> {
  const views = new Map<string, Promise<View>>();
  const look = async (url: string): Promise<void> => {
    if (views.has(url)) return;
    const view = viewFrom(connection, url, waitMs, headers);
    views.set(url, view);
    const { cluster } = await view;
    await Promise.all(cluster?.members.map(({ clientUrl }) => look(clientUrl)) ?? []);
  };
  await Promise.all(connection.servers.map(look));
  const seen = await Promise.all(views.values());
  return { views: seen, cluster: bestPicture(seen) };
}

export async function viewFrom(
  connection: Connection,
  url: string,
  timeoutMs: number,
  headers: Headers,
): Promise<View> {
  const exchange = { server: url, method: "GET", path: "/v1/cluster", headers, timeoutMs } as const;
  // A member may advertise such an address.
  if (connection.ca !== undefined && url.startsWith("http:"))
    return { url, cluster: null, why: `it has no TLS, and ${connection.ca} names a CA`, kind: "unreached" };
  const askedAtMs = Date.now();
  try {
    const response = await connection.transport.request(exchange);
    const { status } = response;
    const body = objectIn(response.body);
    if (status === 200 && Array.isArray(body.members)) {
      const release = (body as Cluster).members.find(({ id }) => id === body.member)?.version ?? "";
      if (unsupportedRelease.test(release)) {
        const why = `it runs Rollcall ${release}, and this command needs 1.4.0 or later, so upgrade it to 1.4.0 first`;
        return { url, cluster: null, why, kind: "refused", status };
      }
      const view = { url, cluster: body as Cluster, staleMs: staleMsOf(response) };
      const clockMs = clockIn(response, (askedAtMs + Date.now()) / 2);
      return Number.isNaN(clockMs) ? view : { ...view, clockMs };
    }
    const why =
      typeof body.detail === "string" ? detailInFlags(body.detail, subcodeOf(body)) : strangerIn(response);
    return { url, cluster: null, why, kind: "refused", status };
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return { url, cluster: null, why: reasonOf(error), kind: kindOf(error) };
  }
}

function objectIn(text: string): Partial<Cluster> & { readonly detail?: string } {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : {};
  } catch {
    return {};
  }
}

/** How far the clock there is ahead, milliseconds. The header has whole seconds, so half of one is added. */
function clockIn({ headers: { date = "" } }: MemberResponse, nowMs: number): number {
  return Date.parse(date) + 500 - nowMs;
}

/**
 * The response that knows a leader, with the newest term, and best from that leader itself. Of two clusters, it is that of
 * the successor, or else of the larger one.
 */
function bestPicture(views: readonly View[]): Cluster | null {
  const all = views.flatMap(({ cluster }) => (cluster === null ? [] : [cluster]));
  const pictures = all.filter((one) => !all.some((other) => isSuccessor(other, one)));
  const rank = ({ clusterId, leader, member, term }: Cluster): readonly number[] => [
    pictures.filter((one) => one.clusterId === clusterId).length,
    leader === null ? 0 : 1,
    term,
    leader === member ? 1 : 0,
  ];
  const [best = null] = pictures.toSorted((left, right) => compare(rank(right), rank(left)));
  return best;
}

function compare(left: readonly number[], right: readonly number[]): number {
  return left.map((value, index) => value - (right[index] ?? 0)).find((difference) => difference !== 0) ?? 0;
}

/** Says why a command has no response yet. Each member gets `waitMs`. */
export async function whyNoResponse(connection: Connection, waitMs: number): Promise<string> {
  const seen = await survey(connection, waitMs);
  // A member that wants a token has responded, and the waiting command may need none: `login` has no token yet.
  const wantsToken = seen.views.some((view) => view.cluster === null && view.status === 401);
  const problems = wantsToken ? [] : problemsOf(seen);
  const why = problems.map(({ problem }) => problem).join("\n");
  return `No answer yet; waiting up to ${connection.timeoutMs / 1_000} s (--timeout).${why === "" ? "" : `\n${why}`}`;
}
