/**
 * What the page knows under one token: its rights, the state of the cluster, and the responses that pages have asked for.
 * Each of them is a query with its own age and its own failure, so the success of one never hides the failure of another.
 */

import { QueryClient, QueryObserver } from "@tanstack/preact-query";
import type { Cluster, Json } from "../api/types.ts";
import { parseGrants, type Grant } from "../base/lib/access-token.ts";
import { ApiError, ask, askWithHeaders, isTemporary } from "./api.ts";

const askEveryMs = 2_000;
/** The member responds at once to these requests. After this much silence, the page takes it for gone. */
export const silentMsMax = 7_000;
/** Shorter failures are not shown, milliseconds. */
export const patienceMs = 1_500;

export type Access = Omit<Json<"caller">, "grants" | "rights"> & { readonly grants: readonly Grant[] };

/** A refusal replaces the data, because the object has gone or is forbidden. Any other failure only makes it old. */
export type Answer<Body> =
  | { readonly body: Body; readonly refusal?: undefined }
  | { readonly body?: undefined; readonly refusal: ApiError };

/** A source of the page that has failed for longer than `patienceMs`. */
export interface Failure {
  readonly error: ApiError;
  /** When its data was last current, by this browser's clock. Null if it has none. */
  readonly dataMs: number | null;
}

export async function answerOf<Body>(request: Promise<Body>): Promise<Answer<Body>> {
  try {
    return { body: await request };
  } catch (error) {
    if (isTemporary(error)) throw error;
    return { refusal: error as ApiError };
  }
}

export class Session {
  readonly queries = new QueryClient({
    defaultOptions: {
      queries: {
        // A page never begins with data from an earlier visit.
        gcTime: 0,
        // The member may be on this machine, whatever the browser thinks of its network.
        networkMode: "always",
        retry: (_, error) => error instanceof ApiError,
        retryDelay: (failures) => Math.min(failures + 1, 2) * patienceMs,
        throwOnError: true,
      },
    },
  });
  /** By member: its last contact that `cluster` has ever reported, by this browser's clock. */
  readonly contacts = new Map<string, number>();
  readonly #access = new QueryObserver<Answer<Access>, ApiError>(this.queries, {
    queryKey: ["access"],
    queryFn: () => answerOf(whoAmI()),
    refetchInterval: askEveryMs,
  });
  readonly #cluster = new QueryObserver(this.queries, this.#clusterOptions(false));
  readonly #unsubscribes: readonly (() => void)[];

  /** `onOtherAccess`: the rights have become known, have changed, or have ended. */
  constructor(onChange: () => void, onOtherAccess: () => void) {
    this.queries.mount();
    // The cache keeps the same object while the response is the same.
    let known: Access | null = null;
    const followAccess = (): void => {
      if (this.access !== known) {
        known = this.access;
        this.#forget();
        onOtherAccess();
      }
      onChange();
    };
    this.#unsubscribes = [this.#cluster.subscribe(onChange), this.#access.subscribe(followAccess)];
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribes) unsubscribe();
    this.queries.unmount();
    this.queries.clear();
  }

  /** The rights of this page. Null while they are unknown, or if it has none. */
  get access(): Access | null {
    return this.#access.getCurrentResult().data?.body ?? null;
  }

  /** Why the page has no rights. */
  get refusal(): ApiError | null {
    return this.#access.getCurrentResult().data?.refusal ?? null;
  }

  get cluster(): Cluster | null {
    return this.#cluster.getCurrentResult().data?.body?.cluster ?? null;
  }

  /** How old the member's data may be, milliseconds. */
  get staleMs(): number {
    return this.#cluster.getCurrentResult().data?.body?.staleMs ?? 0;
  }

  /** Null while the member says whose rights the page has, and how the cluster is. */
  get memberFailure(): Failure | null {
    const [failure = null] = [this.#cluster, this.#access].flatMap((one) => failureOf(one.getCurrentQuery()));
    return failure;
  }

  /** Of all queries that the page shows. */
  get failures(): readonly Failure[] {
    return this.queries.getQueryCache().findAll({ type: "active" }).flatMap(failureOf);
  }

  /** Whether the token has this right on some resource of the kind. */
  may(right: Grant["right"], kind: Grant["on"]): boolean {
    return this.access?.grants.some((grant) => grant.right === right && grant.on === kind) === true;
  }

  /** Whether the token may read some service of the namespace. */
  mayReadIn(namespace: string): boolean {
    return this.readableNamespaces.some((one) => one === null || one === namespace);
  }

  /** The namespace of each grant to read services. Null stands for all. */
  get readableNamespaces(): readonly (string | null)[] {
    const grants = this.access?.grants.filter(({ right, on }) => right === "read" && on === "services");
    return grants?.map(({ namespace }) => namespace) ?? [];
  }

  /** Resolves when the member has said again which rights the page has. */
  async confirmAccess(): Promise<void> {
    await this.#access.refetch({ cancelRefetch: false });
  }

  #forget(): void {
    this.#cluster.setOptions(this.#clusterOptions(this.access !== null));
    void this.queries.resetQueries({ predicate: ({ queryKey }) => queryKey[0] !== "access" });
  }

  #clusterOptions(enabled: boolean) {
    const queryFn = () => answerOf(this.#askForCluster());
    return { queryKey: ["cluster"], queryFn, refetchInterval: askEveryMs, enabled };
  }

  async #askForCluster(): Promise<{ readonly cluster: Cluster; readonly staleMs: number }> {
    const signal = AbortSignal.timeout(silentMsMax);
    const { body: cluster, headers } = await askWithHeaders<Cluster>("/v1/cluster", { signal });
    // The members go on while a hidden tab does not ask.
    if (Date.now() - this.#cluster.getCurrentResult().dataUpdatedAt > silentMsMax) this.contacts.clear();
    for (const { id, lastContactMs } of cluster.members)
      if (lastContactMs !== null) this.contacts.set(id, Date.now() - lastContactMs);
    return { cluster, staleMs: Number(headers.get("rollcall-stale-ms")) };
  }
}

interface QueryState {
  readonly fetchFailureCount: number;
  readonly fetchFailureReason: Error | null;
  readonly dataUpdatedAt: number;
}

/** The second attempt comes `patienceMs` after the first. */
function failureOf({ state }: { readonly state: QueryState }): readonly Failure[] {
  const { fetchFailureCount, fetchFailureReason: error, dataUpdatedAt } = state;
  const isLong = fetchFailureCount > 1 || (dataUpdatedAt > 0 && Date.now() - dataUpdatedAt > silentMsMax);
  return error instanceof ApiError && isLong ? [{ error, dataMs: dataUpdatedAt || null }] : [];
}

async function whoAmI(): Promise<Access> {
  const access = await ask<Json<"caller">>("/v1/whoami", { signal: AbortSignal.timeout(silentMsMax) });
  return { ...access, grants: parseGrants(access.grants) ?? [] };
}
