/**
 * The replicated state as one request sees it. Three rules hold here, so that no protocol has to remember them:
 *
 * - Lists leave out what the token does not cover. A query for one service or key that it does not cover throws
 *   `forbidden`, because "does not exist" would be wrong.
 * - A member that has not heard from a leader since its start serves what its disk has. But a query that finds nothing
 *   throws `unavailable`: the cluster may have more, and clients would drop their copies.
 * - A client that discovers a service is recorded as its consumer.
 */

import { hasNamespaces } from "../../base/lib/access-token.ts";
import type { AdministrationView } from "../../state/administration/view.ts";
import type { Quota } from "../../state/common/quotas.ts";
import type { Key, KeyRange, LockDelay } from "../../state/keyspace/model.ts";
import type { KeyQuery, KeysFound, LeaseState } from "../../state/keyspace/view.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { EventsSince, MachineView } from "../../state/machine/view.ts";
import type { Instance, InstanceKey, Declaration } from "../../state/registry/model.ts";
import type {
  HistoryQuery,
  InstanceFilter,
  NamespaceSummary,
  ServiceSummary,
} from "../../state/registry/view.ts";
import { auditFilterOf } from "../access/audit-rights.ts";
import type { Caller } from "../contract.ts";
import { rangeResource, keyResource } from "../access/key-resources.ts";
import type { Policy } from "../policy.ts";
import { clusterResource, serviceResource } from "../access/rights.ts";

type Page = NonNullable<Parameters<MachineView["services"]>[1]>;

const allServices: Page = { prefix: "", after: null, limit: Number.POSITIVE_INFINITY };

export class View implements MachineView {
  readonly #member: { readonly registry: MachineView };
  readonly #caller: Caller;
  readonly #shows: Policy["shows"];
  /** A request asks for its service several times. A long poll does so at several revisions. */
  #discovered: { readonly namespace: string; readonly service: string; readonly revision: number } | null =
    null;

  constructor(member: { readonly registry: MachineView }, caller: Caller, { shows }: Policy) {
    this.#member = member;
    this.#caller = caller;
    this.#shows = shows;
  }

  // ------------------------------------------------------------------ the rules

  /** A snapshot from the leader replaces it. */
  get #all(): MachineView {
    return this.#member.registry;
  }

  get #isLimited(): boolean {
    return this.#caller.rights.isLimited;
  }

  #ifAbsent(isAbsent: boolean): void {
    if (isAbsent && this.#shows !== "nothing") this.#caller.requireCaughtUp();
  }

  #found<Found>(found: Found): Found {
    this.#ifAbsent(found === null || (Array.isArray(found) && found.length === 0));
    return found;
  }

  /** The whole state, if the token covers the service. */
  #forService(namespace: string, service: string): MachineView {
    if (this.#isLimited) this.#caller.must("see", serviceResource({ namespace, service }));
    return this.#all;
  }

  /** `#forService` for the queries that discovery makes. */
  #discover(namespace: string, service: string): MachineView {
    const all = this.#forService(namespace, service);
    const [last, { revision }] = [this.#discovered, all];
    const isKnown = last?.namespace === namespace && last.service === service && last.revision === revision;
    if (this.#shows !== "instances" || isKnown) return all;
    this.#discovered = { namespace, service, revision };
    this.#caller.discovers({ namespace, service });
    return all;
  }

  /** The whole state, if the token covers the cluster. */
  get #forCluster(): MachineView {
    if (this.#isLimited) this.#caller.must("see", clusterResource);
    return this.#all;
  }

  #seesService(of: Pick<InstanceKey, "namespace" | "service">): boolean {
    return this.#caller.rights.sees(serviceResource(of));
  }

  #seesName(name: string): boolean {
    const resource = keyResource(name);
    return resource === null || this.#caller.rights.sees(resource);
  }

  #seesAllIn(range: KeyRange): boolean {
    if (!this.#isLimited) return true;
    const resource = range.end === undefined ? null : rangeResource(range);
    // Without a namespace, a range of Nacos' keys has records of other kinds too.
    const isOneKind =
      resource?.kind === "keys" || (resource?.kind === "configurations" && resource.namespace !== null);
    return isOneKind && this.#caller.rights.sees(resource);
  }

  /** Consumers of frameworks discover a service by reading the keys that announce its instances. */
  #seesKey(key: Key): boolean {
    if (this.#seesName(key.name)) return true;
    const instance = this.#all.instanceOf(key);
    return instance !== null && this.#seesService(instance);
  }

  #visible(instances: readonly Instance[]): readonly Instance[] {
    return this.#found(this.#isLimited ? instances.filter((one) => this.#seesService(one)) : instances);
  }

  // ------------------------------------------------------------------ the whole

  get revision(): number {
    return this.#all.revision;
  }

  get compactedRevision(): number {
    return this.#all.compactedRevision;
  }

  get commandVersion(): number {
    return this.#all.commandVersion;
  }

  get clusterTime(): number {
    return this.#all.clusterTime;
  }

  get instanceCount(): number {
    return this.#all.instanceCount;
  }

  get keyBytes(): number {
    return this.#all.keyBytes;
  }

  get keyspaceUse() {
    return this.#all.keyspaceUse;
  }

  get expiry() {
    return this.#forCluster.expiry;
  }

  get removedServices() {
    return this.#forCluster.removedServices;
  }

  get usage() {
    const { usage, instanceCount, keyBytes } = this.#forCluster;
    this.#ifAbsent(instanceCount + keyBytes === 0);
    return usage;
  }

  get administration(): AdministrationView {
    const forCluster = (): MachineView => this.#forCluster;
    return {
      get tokens() {
        return forCluster().administration.tokens;
      },
      get logins() {
        return forCluster().administration.logins;
      },
      audit: (query) =>
        this.#found(this.#all.administration.audit({ ...query, isShown: auditFilterOf(this.#caller) })),
    };
  }

  /** A token without a right on the cluster sees the quotas that can refuse its writes. */
  quotas() {
    const { rights, name: token } = this.#caller;
    const sees = ({ scope, name }: Quota): boolean => {
      if (rights.sees(clusterResource)) return true;
      if (scope === "token") return name === token;
      return rights.grants.some(
        ({ right, on, namespace }) => right === "write" && hasNamespaces(on) && (namespace ?? name) === name,
      );
    };
    return this.#found(this.#all.quotas().filter(sees));
  }

  serviceSizes() {
    return Iterator.from(this.#forCluster.serviceSizes()).filter(({ namespace, name }) =>
      this.#seesService({ namespace, service: name }),
    );
  }

  keySizes(pageLength: number) {
    const pages = Iterator.from(this.#forCluster.keySizes(pageLength));
    return this.#isLimited ? pages.map((page) => page.filter(({ name }) => this.#seesName(name))) : pages;
  }

  keptResult(by: string | null, key: string) {
    return by === this.#caller.name ? this.#all.keptResult(by, key) : null;
  }

  revisionBefore(ageMs: number): number {
    return this.#all.revisionBefore(ageMs);
  }

  timeOf(revision: number): number {
    return this.#all.timeOf(revision);
  }

  stateHash(): string {
    return this.#all.stateHash();
  }

  eventsSince(revision: number): EventsSince {
    const events = this.#all.eventsSince(revision);
    if (events === null || !this.#isLimited) return events;
    return events.flatMap((event): RegistryEvent[] => {
      if (event.type !== "keys")
        return this.#seesService(event.type === "put" ? event.instance : event) ? [event] : [];
      const changes = event.changes.filter(({ before, after }) => this.#seesKey((after ?? before)!));
      return changes.length === 0 ? [] : [{ ...event, changes }];
    });
  }

  // ------------------------------------------------------------------ services

  instance(key: InstanceKey): Instance | null {
    return this.#found(this.#forService(key.namespace, key.service).instance(key));
  }

  ownerOf(key: InstanceKey): string | null {
    return this.#forService(key.namespace, key.service).ownerOf(key);
  }

  deadline(key: InstanceKey): number | null {
    // An instance without a lease has no deadline, but is not absent.
    return this.instance(key) && this.#all.deadline(key);
  }

  isUnheardSinceRestore(key: InstanceKey, check?: string): boolean {
    return this.#all.isUnheardSinceRestore(key, check) && this.#seesService(key);
  }

  plainDeadline(key: InstanceKey, check?: string) {
    return this.#forService(key.namespace, key.service).plainDeadline(key, check);
  }

  load(key: InstanceKey): number | null {
    return this.#forService(key.namespace, key.service).load(key);
  }

  loads(namespace: string, name: string) {
    return this.#forService(namespace, name).loads(namespace, name);
  }

  service(namespace: string, name: string): ServiceSummary {
    const summary = this.#discover(namespace, name).service(namespace, name);
    this.#ifAbsent(summary.instances.total === 0);
    return summary;
  }

  settings(namespace: string, name: string) {
    this.service(namespace, name);
    return this.#all.settings(namespace, name);
  }

  instances(namespace: string, name: string, filter?: Partial<InstanceFilter>): readonly Instance[] {
    return this.#found(this.#discover(namespace, name).instances(namespace, name, filter));
  }

  explain(namespace: string, name: string, filter: InstanceFilter) {
    this.service(namespace, name);
    return this.#all.explain(namespace, name, filter);
  }

  history(namespace: string, name: string, query: HistoryQuery) {
    return this.#found(this.#forService(namespace, name).history(namespace, name, query));
  }

  spellings(namespace: string, name: string): readonly string[] {
    const all = this.#all.spellings(namespace, name);
    const seen = this.#isLimited ? all.filter((service) => this.#seesService({ namespace, service })) : all;
    if (seen.length === 0) this.#forService(namespace, name);
    return this.#found(seen);
  }

  checkedInstances(): readonly Instance[] {
    return this.#visible(this.#all.checkedInstances());
  }

  hasDeadInstanceAt(address: Pick<Declaration, "host" | "port">): boolean {
    return this.#forCluster.hasDeadInstanceAt(address);
  }

  get untypedInstances(): MachineView["untypedInstances"] {
    return this.#forCluster.untypedInstances;
  }

  instancesOn(node: string): readonly Instance[] {
    return this.#visible(this.#all.instancesOn(node));
  }

  services(namespace: string, page?: Page): readonly ServiceSummary[] {
    return this.#found(
      this.#isLimited ? this.#servicesSeen(namespace, page) : this.#all.services(namespace, page),
    );
  }

  #servicesSeen(namespace: string, page = allServices): readonly ServiceSummary[] {
    const prefixes = this.#caller.rights.prefixesWithin(serviceResource({ namespace, service: page.prefix }));
    const found = prefixes.flatMap((prefix) => {
      if (this.#caller.rights.sees({ ...serviceResource({ namespace, service: prefix }), isPrefix: true }))
        return this.#all.services(namespace, { ...page, prefix });
      const all = this.#all.services(namespace, { ...allServices, prefix, after: page.after });
      return all.filter(({ name }) => this.#seesService({ namespace, service: name }));
    });
    const byName = new Map(found.map((service) => [service.name, service]));
    return [...byName.keys()]
      .sort()
      .slice(0, page.limit)
      .map((name) => byName.get(name)!);
  }

  serviceCount(namespace: string): number {
    const count = this.#all.serviceCount(namespace);
    this.#ifAbsent(count === 0);
    return count;
  }

  namespaces(): readonly NamespaceSummary[] {
    const seen = this.#all.namespaces().flatMap((summary) => {
      const { name } = summary;
      if (this.#seesService({ namespace: name, service: "" })) return [summary];
      const services = this.#servicesSeen(name);
      const instances = services.reduce((sum, service) => sum + service.instances.total, 0);
      return services.length === 0 ? [] : [{ name, services: services.length, instances }];
    });
    return this.#found(seen);
  }

  // ------------------------------------------------------------------ keys

  key(name: string): Key | null {
    const key = this.#all.key(name);
    if (this.#isLimited && !(key === null ? this.#seesName(name) : this.#seesKey(key)))
      this.#caller.must("see", keyResource(name)!);
    if (key === null) this.#lacksKeys(name);
    return key;
  }

  keys(range: KeyRange, query: KeyQuery = {}): KeysFound | null {
    const except = (key: Key): boolean => !this.#seesKey(key) || query.except?.(key) === true;
    const found = this.#all.keys(range, this.#seesAllIn(range) ? query : { ...query, except });
    if (found?.count === 0) this.#lacksKeys(range.name);
    return found;
  }

  /** A key that belongs to a service only adds details to it, and most services have none. */
  #lacksKeys(name: string): void {
    this.#ifAbsent(this.#shows !== "nothing" && keyResource(name)?.kind !== "services");
  }

  instanceOf(key: Key): Instance | null {
    return this.#all.instanceOf(key);
  }

  keyNamesOf(instance: Instance): readonly string[] {
    return this.#all.keyNamesOf(instance);
  }

  deletedLock(name: string): LockDelay | null {
    return this.#all.deletedLock(name);
  }

  lease(id: string): LeaseState | null {
    const lease = this.#found(this.#all.lease(id));
    return lease === null || !this.#isLimited ? lease : this.#leaseSeen(lease);
  }

  leases(root: Parameters<MachineView["leases"]>[0]): readonly LeaseState[] {
    const leases = this.#found(this.#all.leases(root));
    return this.#isLimited ? leases.map((lease) => this.#leaseSeen(lease)) : leases;
  }

  #leaseSeen(lease: LeaseState): LeaseState {
    return { ...lease, keys: () => lease.keys().filter((name) => this.#seesName(name)) };
  }
}
