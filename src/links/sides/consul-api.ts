/** What Consul's catalog and its KV store have in common: the token, the datacenter, and blocking queries. */

import type { z } from "zod";
import { clock, sleep } from "../../client/lib/clock.ts";
import { queryString } from "../../client/cluster/paths.ts";
import type { MemberResponse } from "../../client/cluster/transport.ts";
import { bodyOf, RemoteHttp, type Remote, type Request } from "../remote.ts";

const waitMs = 20_000;
/** A server that has not heard from its leader for this long may lack changes. */
const lastContactMsMax = 2_000;

/** Whether ACLs hide a part of the result. Consul says so from 1.11 on, and only to a request with a token. */
export function isFiltered({ headers }: MemberResponse): boolean {
  return headers["x-consul-results-filtered-by-acls"] === "true";
}

export class ConsulApi {
  readonly http: RemoteHttp;
  readonly #datacenter: string | undefined;

  constructor(remote: Remote) {
    this.#datacenter = remote.address.path || undefined;
    this.http = new RemoteHttp(remote, async () => {
      const token = await remote.secret();
      return token === null ? {} : { "x-consul-token": token };
    });
  }

  path(below: string, query: Readonly<Record<string, string | undefined>> = {}): string {
    return `/v1/${below}${queryString({ ...query, dc: this.#datacenter })}`;
  }

  /** Calls `heard` with the first result and each new one. */
  watch<Schema extends z.ZodType>(
    below: string,
    schema: Schema,
    signal: AbortSignal,
    heard: (result: z.output<Schema>) => void,
  ): Promise<void> {
    return this.watchResponses(below, {}, signal, (request, response) =>
      heard(bodyOf(request, response, schema)),
    );
  }

  /**
   * https://developer.hashicorp.com/consul/api-docs/features/blocking. The leader gives the first result, so that it has
   * the writes of the link that worked before. Then any server may respond, unless it is behind.
   */
  async watchResponses(
    below: string,
    query: Readonly<Record<string, string>>,
    signal: AbortSignal,
    heard: (request: Request, response: MemberResponse) => void,
  ): Promise<void> {
    for (let index = 0, shown = "", isForLeader = true; ;) {
      const blocking = isForLeader ? {} : { index: String(index), wait: `${waitMs / 1_000}s`, stale: "" };
      // Consul adds up to a sixteenth to the wait.
      const request = { path: this.path(below, { ...query, ...blocking }), waitMs: waitMs * 1.1, signal };
      const response = await this.http.ask(request);
      const startedAt = clock.now();
      const next = Math.max(1, Number(response.headers["x-consul-index"]) || 0);
      const isResult = [200, 404].includes(response.status);
      const { "x-consul-knownleader": hasLeader, "x-consul-lastcontact": lastContactMs } = response.headers;
      const isBehind = next < index || hasLeader === "false" || Number(lastContactMs) > lastContactMsMax;
      isForLeader = !isForLeader && isResult && isBehind;
      if (isForLeader) {
        await sleep(clock, 1_000, signal);
        continue;
      }
      if (isResult && next < index) throw new Error("Consul's index has fallen, so it has lost data");
      // A change of the token's rules changes the result, but not its index.
      const showing = `${response.body.length} ${isFiltered(response)}`;
      if (!isResult || next !== index || showing !== shown) heard(request, response);
      [index, shown] = [next, showing];
      await sleep(clock, Math.max(50, 3 * (clock.now() - startedAt)), signal);
    }
  }
}
