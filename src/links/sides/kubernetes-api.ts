/** EndpointSlices in one namespace of Kubernetes: https://kubernetes.io/docs/reference/using-api/api-concepts/ */

import { z } from "zod";
import { queryString } from "../../client/cluster/paths.ts";
import { clock } from "../../client/lib/clock.ts";
import { RemoteHttp, type Remote } from "../remote.ts";
import type { Entry, Listener } from "../side.ts";

export const labels = {
  service: "kubernetes.io/service-name",
  managedBy: "endpointslice.kubernetes.io/managed-by",
} as const;
export const manager = "rollcall";

export const objectMeta = z.looseObject({
  name: z.string(),
  uid: z.string(),
  resourceVersion: z.string(),
  labels: z.record(z.string(), z.string()).default({}),
});
const flag = z.boolean().nullish();
const endpoint = z.looseObject({
  addresses: z.array(z.string()),
  conditions: z.object({ ready: flag, terminating: flag }).nullish(),
  targetRef: z.object({ name: z.string().nullish() }).nullish(),
  zone: z.string().nullish(),
});
const listOf = <Item extends z.ZodType>(item: Item) =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);
const slice = z.object({
  metadata: objectMeta,
  addressType: z.string(),
  ports: listOf(
    z.looseObject({
      name: z.string().nullish(),
      port: z.number().nullish(),
      appProtocol: z.string().nullish(),
    }),
  ),
  endpoints: listOf(endpoint),
});
export type Slice = z.output<typeof slice>;

const page = z.object({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }),
  items: listOf(slice),
});
const event = z.discriminatedUnion("type", [
  z.object({ type: z.enum(["ADDED", "MODIFIED", "DELETED"]), object: slice }),
  z.object({
    type: z.literal("BOOKMARK"),
    object: z.object({ metadata: z.object({ resourceVersion: z.string() }) }),
  }),
  z.object({ type: z.literal("ERROR"), object: z.object({ message: z.string() }) }),
]);

/** The server ends each watch after this time, which shows that the connection works. */
const watchSeconds = 30;
/** A watch that ends sooner, and without an event, has failed. client-go's reflector has the same rule. */
const watchMsMin = 1_000;

export class KubernetesApi {
  readonly http: RemoteHttp;
  readonly slicesPath: string;
  readonly servicesPath: string;
  readonly #namespace: string;

  constructor(remote: Remote) {
    this.http = new RemoteHttp(remote, async () => {
      const token = await remote.secret();
      return token === null ? {} : { authorization: `Bearer ${token}` };
    });
    this.#namespace = remote.address.path;
    this.slicesPath = `/apis/discovery.k8s.io/v1/namespaces/${remote.address.path}/endpointslices`;
    this.servicesPath = `/api/v1/namespaces/${remote.address.path}/services`;
  }

  async list(
    labelSelector: string,
    signal: AbortSignal,
  ): Promise<{ slices: Slice[]; resourceVersion: string }> {
    const slices: Slice[] = [];
    for (let next: string | undefined; ;) {
      const path = this.slicesPath + queryString({ labelSelector, limit: 500, continue: next });
      const { body } = await this.http.read({ path, signal }, page);
      slices.push(...body.items);
      next = body.metadata.continue;
      if (!next) return { slices, resourceVersion: body.metadata.resourceVersion };
    }
  }

  /** In sentences. Kubernetes lists a namespace that does not exist like an empty one. */
  async doubtsAboutNamespace(signal: AbortSignal): Promise<readonly string[]> {
    const name = this.#namespace;
    const { body } = await this.http.read(
      { path: this.slicesPath + queryString({ limit: 1 }), signal },
      page,
    );
    if (body.items.length > 0) return [];
    const { status } = await this.http.ask({ path: `/api/v1/namespaces/${name}`, signal });
    if (status === 200) return [];
    return [
      status === 404
        ? `Kubernetes has no namespace ${name}. Create it, or correct the link's URL.`
        : `It is not known whether Kubernetes has the namespace ${name}, in which no Service has endpoints (status ${status}). The link needs the right get on namespaces.`,
    ];
  }

  /** `entriesOf` gets all slices of one Service, because an address can move between them. */
  async follow<Value>(
    labelSelector: string,
    entriesOf: (service: string, slices: readonly Slice[]) => readonly Entry<Value>[],
    listener: Listener<Value>,
    signal: AbortSignal,
  ): Promise<void> {
    const listed = await this.list(labelSelector, signal);
    const byName = new Map(listed.slices.map((one) => [one.metadata.name, one]));
    const byService = Map.groupBy(listed.slices, serviceOf);
    const known = new Map([...byService].map(([service, slices]) => [service, entriesOf(service, slices)]));
    listener.listed([...known.values()].flat());

    const apply = (changed: Slice, isDeleted: boolean): void => {
      const { name } = changed.metadata;
      const services = new Set([serviceOf(changed), serviceOf(byName.get(name) ?? changed)]);
      if (isDeleted) byName.delete(name);
      else byName.set(name, changed);
      for (const service of services) {
        const slices = (byService.get(service) ?? []).filter(({ metadata }) => metadata.name !== name);
        if (!isDeleted && service === serviceOf(changed)) slices.push(changed);
        const entries = entriesOf(service, slices);
        const ids = new Set(entries.map(({ id }) => id));
        listener.changed(
          entries,
          (known.get(service) ?? []).map(({ id }) => id).filter((id) => !ids.has(id)),
        );
        if (slices.length > 0) {
          byService.set(service, slices);
          known.set(service, entries);
        } else {
          byService.delete(service);
          known.delete(service);
        }
      }
    };
    for (let { resourceVersion } = listed; ; listener.changed([], [])) {
      const watch = { watch: 1, resourceVersion, allowWatchBookmarks: "true", timeoutSeconds: watchSeconds };
      const request = { path: this.slicesPath + queryString({ labelSelector, ...watch }), signal };
      const startedAt = clock.now();
      for await (const { type, object } of this.http.lines(request, event, (watchSeconds + 10) * 1_000)) {
        // "Gone" arrives like this too, inside a response with status 200.
        if (type === "ERROR") throw new Error(`Kubernetes ended the watch: ${object.message}`);
        resourceVersion = object.metadata.resourceVersion;
        if (type !== "BOOKMARK") apply(object, type === "DELETED");
      }
      if (resourceVersion === watch.resourceVersion && clock.now() - startedAt < watchMsMin)
        throw new Error("Kubernetes ended the watch at once");
      // An API server that has lost its etcd still serves watches from its cache. Only a list fails there.
      await this.http.read({ path: this.slicesPath + queryString({ limit: 1 }), signal }, page);
    }
  }
}

function serviceOf({ metadata }: Slice): string {
  return metadata.labels[labels.service] ?? "";
}
