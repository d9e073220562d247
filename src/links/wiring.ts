/** Which sides and flows a link has, for each kind of registry. */

import { namedNamespace } from "../client/cluster/paths.ts";
import { clock } from "../client/lib/clock.ts";
import type { KeysDirection } from "../api/diagnosis/links.ts";
import { regionNamespace } from "../base/lib/link-marks.ts";
import { isUnder } from "../base/lib/link-prefixes.ts";
import { isSameRegistry, type Kind } from "./address.ts";
import type { LinkContext } from "./context.ts";
import { deleteKeys } from "./delete-keys.ts";
import { Drains } from "./drains.ts";
import { gatewayOf, otherRegistryOf } from "./ends.ts";
import { Failover } from "./failover.ts";
import { Flow, Followed, writesMax, type FlowParts } from "./flow.ts";
import { instanceRules, type InstanceEntry, type LinkedInstance } from "./instances.ts";
import { KeyReconciler } from "./key-reconciler.ts";
import { isShared, mayBeShared, providerRules, sharedRules, type Key, type KeySide } from "./keys.ts";
import { Ledger } from "./ledger.ts";
import type { LinkRecord } from "./record.ts";
import type { Remote } from "./remote.ts";
import { providerPrefixes, serviceFilter } from "./settings.ts";
import type { Source, Target } from "./side.ts";
import { ConsulKeysSide } from "./sides/consul-keys.ts";
import { ConsulSide } from "./sides/consul.ts";
import { EtcdSide } from "./sides/etcd.ts";
import { EurekaSide } from "./sides/eureka.ts";
import { KubernetesExport } from "./sides/kubernetes-export.ts";
import { KubernetesImport } from "./sides/kubernetes-import.ts";
import { NacosConfigurationsSide } from "./sides/nacos-configurations.ts";
import { NacosSide } from "./sides/nacos.ts";
import { regionClient, RollcallSide } from "./sides/rollcall.ts";
import { ZooKeeperSide } from "./sides/zookeeper.ts";

export function hasDubboKeys(kind: Kind): boolean {
  return kind === "zookeeper" || kind === "nacos";
}

type Writable<Value> = Followed<Value, Target<Value>>;
type AnyFlow = Flow<LinkedInstance> | Flow<Key>;

export class Wiring {
  readonly sides: (Followed<LinkedInstance> | Followed<Key>)[] = [];
  /** What a move leaves behind is in these sides. Both are null if the link is no move. */
  readonly old: { instances: Followed<LinkedInstance> | null; keys: Followed<Key, KeySide> | null } = {
    instances: null,
    keys: null,
  };
  homeKeys: Followed<Key, KeySide> | null = null;
  readonly ledgers: Partial<Record<KeysDirection, Ledger>> = {};
  /** Whether `--keys` covers a key. Dubbo's keys have their own flows. */
  readonly isCopiedKey: (key: Key) => boolean;
  readonly #context: LinkContext;
  readonly #record: LinkRecord;
  readonly #remote: Remote;
  readonly #isWhole: boolean;
  readonly #isSelected: (service: string) => boolean;
  readonly #flows: { flow: AnyFlow; onlyWhen?: KeysDirection }[] = [];

  /** No I/O. `isWhole`: the sides list all keys, whatever the link copies. */
  constructor(context: LinkContext, record: LinkRecord, { isWhole = false } = {}) {
    const { mark, settings } = record;
    const remote = otherRegistryOf(context, settings.url);
    const { kind } = remote.address;
    const { pollMs } = settings;
    const keys = isWhole ? [kind === "zookeeper" ? "/" : ""] : settings.keys;
    this.isCopiedKey = (key) =>
      isUnder(kind, settings.keys, key.name) && !(hasDubboKeys(kind) && isShared(key));
    const needsLease = (name: string): boolean =>
      isUnder(kind, settings.keys, name) && !isUnder(kind, settings.prefixes, name);
    this.#isWhole = isWhole;
    this.#context = context;
    this.#record = record;
    this.#remote = remote;
    this.#isSelected = serviceFilter(settings);
    const outermost = (all: readonly string[]): readonly string[] =>
      [...new Set(all)].filter(
        (one, _, others) =>
          !isUnder(
            kind,
            others.filter((other) => other !== one),
            one,
          ),
      );
    const prefixes = outermost([...providerPrefixes(kind, settings), ...keys]);
    const written = settings.direction === "in" ? outermost(keys) : prefixes;
    switch (kind) {
      case "consul":
        this.#moveInstances(new ConsulSide(remote, mark));
        this.#moveKeys((at, isHome) => new ConsulKeysSide(at, { prefixes: outermost(keys), isHome }));
        break;
      case "eureka":
        this.#moveInstances(new EurekaSide(remote, mark, pollMs));
        break;
      case "nacos":
        this.#moveInstances(new NacosSide(remote, mark, pollMs));
        this.#moveKeys((at, isHome) => {
          const isRead = (name: string): boolean => isUnder(kind, keys, name) || mayBeShared(name);
          return new NacosConfigurationsSide(at, { pollMs, isHome, isRead });
        });
        break;
      case "etcd":
        this.#moveKeys((at, isHome) => new EtcdSide(at, { prefixes, written, mark, isHome, needsLease }));
        break;
      case "zookeeper":
        this.#moveKeys(
          (at, isHome) => new ZooKeeperSide(at, { prefixes, written, mark, isHome, needsLease }),
        );
        break;
      case "kubernetes":
        this.#kubernetes();
        break;
      case "rollcall":
        this.#region();
    }
  }

  flows(keysDirection: KeysDirection): readonly AnyFlow[] {
    return this.#flows
      .filter(({ onlyWhen = keysDirection }) => onlyWhen === keysDirection)
      .map(({ flow }) => flow);
  }

  /** The flows whose copies are marked. Persistent keys are not among them: after a move they are the only ones left. */
  markedFlows(isIncluded: (target: { readonly isHome?: boolean }) => boolean): readonly AnyFlow[] {
    return this.#flows
      .filter(({ onlyWhen, flow }) => onlyWhen === undefined && isIncluded(flow.target.side))
      .map(({ flow }) => flow);
  }

  close(): void {
    for (const { side } of this.sides) side.close();
  }

  #moveInstances(side: Target<LinkedInstance>): void {
    const { direction, namespace, url } = this.#record.settings;
    const [home, old] = [
      this.#home(namedNamespace(namespace)),
      this.#follow<LinkedInstance, typeof side>(side),
    ];
    this.old.instances = old;
    // A flow that is switched off still removes the copies that it wrote before.
    this.#copyInstances("instances in", old, home, (entry) => {
      const original = direction === "out" ? null : this.#original(entry);
      return original && { ...original, source: url };
    });
    const isFromThere = ({ source }: LinkedInstance): boolean =>
      source !== undefined && isSameRegistry(source, url);
    this.#copyInstances("instances out", home, old, ({ owner, value }) =>
      direction !== "in" && owner !== "this link" && !isFromThere(value) && this.#isSelected(value.service)
        ? value
        : null,
    );
  }

  #moveKeys(open: (remote: Remote, isHome: boolean) => KeySide): void {
    const { settings } = this.#record;
    const { name, registry, logger } = this.#context;
    if (settings.gateway === null) {
      if (this.#isWhole) this.old.keys = this.#follow<Key, KeySide>(open(this.#remote, false));
      return;
    }
    const { kind } = this.#remote.address;
    const gateway = gatewayOf(this.#context, settings.gateway, settings.namespace);
    const [home, old] = [
      this.#follow<Key, KeySide>(open(gateway, true)),
      this.#follow<Key, KeySide>(open(this.#remote, false)),
    ];
    this.old.keys = old;
    this.homeKeys = home;
    const prefixes = providerPrefixes(kind, settings);
    const { isCopiedKey } = this;
    const agreed = new Map<string, string>();

    for (const [way, source, target] of [
      ["in", old, home],
      ["out", home, old],
    ] as const) {
      const add = (
        parts: Omit<FlowParts<Key>, "source" | "target" | "logger">,
        onlyWhen?: KeysDirection,
      ): void => {
        const flow = new Flow({ ...parts, source, target, logger });
        this.#flows.push({ flow, ...(onlyWhen && { onlyWhen }) });
      };
      const isOn = settings.direction === "both" || settings.direction === way;
      if (kind === "etcd" || kind === "zookeeper") {
        const isProvider = ({ name, provider }: Key): boolean =>
          isOn && isUnder(kind, prefixes, name) && (provider === null || this.#isSelected(provider.service));
        const rules = providerRules({ isProvider, isCopiedKey }, target.listing);
        const drains = new Drains(registry);
        const unlessDrained = { rules: { ...rules, drainedPlaces: () => drains.places }, drains };
        add({ name: `providers ${way}`, ...(way === "in" && isOn ? unlessDrained : { rules }) });
      }
      if (hasDubboKeys(kind) && isOn) add({ name: `Dubbo mappings ${way}`, rules: sharedRules(agreed) });
      if (settings.keys.length === 0) continue;
      const ledger = (this.ledgers[way] = new Ledger(registry, name, way));
      const reconciler = new KeyReconciler(source.listing, target.listing, isCopiedKey);
      add(
        {
          name: `keys ${way}`,
          rules: reconciler,
          prepare: async (signal) => {
            await ledger.load(signal);
            reconciler.resume((present) => ledger.has(present));
          },
          beforeWrite: ({ pending }, signal) =>
            ledger.store(reconciler.knownValues(), { now: clock.now(), isBusy: pending > writesMax, signal }),
          remove: (keys, signal) =>
            deleteKeys({ source: source.side, target: target.side, logger }, keys, signal),
        },
        way,
      );
    }
  }

  #kubernetes(): void {
    const { mark, hasExported, settings } = this.#record;
    const { direction, namespace, selector, exports } = settings;
    const home = this.#home(namedNamespace(namespace));
    const imports = this.#follow<LinkedInstance, KubernetesImport>(
      new KubernetesImport(this.#remote, selector),
    );
    this.#copyInstances("instances in", imports, home, (entry) =>
      direction === "out" ? null : this.#original(entry),
    );
    if (!hasExported) return;
    const side = new KubernetesExport(this.#remote, mark, new Set(Object.values(exports)));
    this.#copyInstances(
      "instances out",
      home,
      this.#follow<LinkedInstance, typeof side>(side),
      ({ owner, value }) =>
        owner !== "this link" && Object.hasOwn(exports, value.service)
          ? { ...value, service: exports[value.service]! }
          : null,
    );
  }

  #region(): void {
    const { name, logger } = this.#context;
    const { namespace, failover, rank } = this.#record.settings;
    const regionName = this.#record.settings.region ?? name;
    const { address } = this.#remote;
    const registry = regionClient(name, this.#remote);
    const followed = address.path || namespace;
    const side = new RollcallSide({ name, registry, namespace: namedNamespace(followed), link: null });
    const region = this.#follow<LinkedInstance, typeof side>(side);
    const copied = this.#home(regionNamespace(namespace, regionName));
    const minimums = new Map(Object.entries(failover));
    this.#copyInstances("instances in", region, copied, ({ owner, value }) => {
      // The copies of its other links belong to the region. Those of regions would travel in a circle.
      const isOfRegion = value.failoverRank !== undefined || (owner !== "original" && followed.includes("@"));
      if (isOfRegion || !this.#isSelected(value.service)) return null;
      return { ...value, failoverRank: minimums.has(value.service) ? rank : undefined };
    });
    // Never the token's namespace, which may be the one with the copies of the region.
    const local = this.#home(namespace);
    const gate = new Failover(
      { region: regionName, rank, minimums },
      { region: region.listing, local: local.listing },
      local.side,
    );
    const flow = new Flow({
      name: "failover",
      source: copied,
      target: local,
      rules: gate.rules,
      logger,
      beforePlan: (now) => gate.decide(now),
    });
    this.#flows.push({ flow });
  }

  /** Nothing that a link has marked is imported, so no copy returns or travels in a circle. */
  #original({ owner, value }: InstanceEntry): LinkedInstance | null {
    return owner === "original" && this.#isSelected(value.service) ? value : null;
  }

  #copyInstances(
    name: string,
    source: Followed<LinkedInstance>,
    target: Writable<LinkedInstance>,
    select: (entry: InstanceEntry) => LinkedInstance | null,
  ): void {
    const flow = new Flow({
      name,
      source,
      target,
      rules: instanceRules(target.side, select),
      logger: this.#context.logger,
    });
    this.#flows.push({ flow });
  }

  #home(namespace: string | undefined): Writable<LinkedInstance> {
    const { name: link, registry } = this.#context;
    const isOwn = namespace === undefined || namespace === this.#record.settings.namespace;
    const name = isOwn ? "rollcall" : `rollcall ${namespace}`;
    return this.#follow<LinkedInstance, RollcallSide>(new RollcallSide({ name, registry, namespace, link }));
  }

  #follow<Value, Side extends Source<Value>>(side: Side): Followed<Value, Side> {
    const followed = new Followed<Value, Side>(side, this.#record.settings.holdMs, this.#context.logger);
    this.sides.push(followed as Followed<unknown> as Followed<Key>);
    return followed;
  }
}
