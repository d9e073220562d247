/** The conditions of `wait` and `check`: ready: a member is ready. leader: it knows a leader. */

import { Argument } from "commander";
import type { Cluster } from "../api/types.ts";
import { errorFromResponse } from "../client/errors.ts";
import { TransportError } from "../client/cluster/transport.ts";
import { reasonOf, type Connection } from "./http.ts";
import { failureInWords } from "./refusals.ts";

export type Condition = "ready" | "leader";

export const conditionArgument = (): Argument =>
  new Argument("<ready|leader>", "ready: a member is ready. leader: it knows a leader").choices([
    "ready",
    "leader",
  ]);

/** A member that is silent for longer is not ready, milliseconds. */
const responseMs = 2_000;

export interface Finding {
  readonly isMet: boolean;
  /** The response of the first member where the condition holds, or else of every member. */
  readonly words: string;
}

/** Asks all members at once. One where the condition holds is enough. */
export async function find(connection: Connection, condition: Condition): Promise<Finding> {
  const questions = connection.servers.map(async (server) => {
    const finding = await findAt(connection, server, condition);
    if (!finding.isMet) throw new Error(finding.words);
    return finding;
  });
  try {
    return await Promise.any(questions);
  } catch (error) {
    const refusals = (error as AggregateError).errors as readonly Error[];
    return { isMet: false, words: refusals.map(({ message }) => message).join("\n") };
  }
}

async function findAt(connection: Connection, server: string, condition: Condition): Promise<Finding> {
  const path = condition === "ready" ? "/readyz" : "/v1/cluster";
  const timeoutMs = Math.min(responseMs, connection.timeoutMs);
  try {
    const exchange = { server, method: "GET", path, headers: {}, timeoutMs } as const;
    const response = await connection.transport.request(exchange);
    const { status, body } = response;
    if (status === 401 || status === 403)
      return { isMet: false, words: failureInWords(errorFromResponse(response, path, server, false)) };
    if (status !== 200) return { isMet: false, words: `${server} is not ready:\n${body.trim()}` };
    if (condition === "ready") return { isMet: true, words: `${server} is ready.` };
    const { leader } = JSON.parse(body) as Cluster;
    if (leader === null) return { isMet: false, words: `${server} knows no leader.` };
    return { isMet: true, words: `${leader} leads.` };
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return { isMet: false, words: `${server} does not answer: ${reasonOf(error)}.` };
  }
}
