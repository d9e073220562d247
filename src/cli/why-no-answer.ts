/** For commands that wait long for a response. */

import { problemsOf } from "../api/diagnosis/cluster.ts";
import type { Connection } from "./http.ts";
import { survey } from "./survey.ts";

/** Says why a command has no answer yet. Takes `waitMs` at most. */
export async function whyNoAnswer(connection: Connection, waitMs: number): Promise<string> {
  const problems = problemsOf(await survey(connection, waitMs));
  const why = problems.map(({ problem }) => problem).join("\n");
  return `No answer yet; waiting up to ${connection.timeoutMs / 1_000} s (--timeout).${why === "" ? "" : `\n${why}`}`;
}
