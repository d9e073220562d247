/** The instances of one service in the regions that it may fail over to. */

import { linkMarks } from "../../base/lib/link-marks.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { selectServices, type Following } from "../../serving/follow/selection.ts";
import { allLinks, regionsOf } from "../common/regions.ts";
import type { Wanted } from "./names.ts";

export interface FarInstance {
  readonly instance: Instance;
  readonly region: string;
  /** Lower ranks come first. */
  readonly rank: number;
}

export class OtherRegions {
  instances: readonly FarInstance[] = [];
  readonly #core: Core;
  readonly #own: Caller;
  readonly #wanted: Wanted;
  readonly #changed: () => Promise<void>;
  #following: Following | null = null;

  /** `changed` is called only when `instances` has changed, and not for every report of a link. */
  constructor(core: Core, wanted: Wanted, changed: () => Promise<void>) {
    this.#core = core;
    this.#own = core.own;
    this.#wanted = wanted;
    this.#changed = changed;
    this.#read();
  }

  close(): void {
    this.#following?.close();
  }

  #read(): void {
    const { namespace, service, filter } = this.#wanted;
    const regions = regionsOf(this.#core, namespace);
    this.instances = regions.flatMap((region) =>
      this.#own.view.instances(region.namespace, service, filter).flatMap((instance) => {
        const rank = Number(instance.declared.metadata.find(([key]) => key === linkMarks.failover)?.[1]);
        return rank > 0 ? [{ instance, region: region.name, rank }] : [];
      }),
    );
    this.#following?.close();
    const awaited = [allLinks, ...regions.map((region) => ({ namespace: region.namespace, service }))];
    this.#following = this.#own.follow(selectServices(awaited), { changed: () => this.#readAgain() });
  }

  #readAgain(): Promise<void> | undefined {
    const before = this.instances;
    this.#read();
    const isSame =
      before.length === this.instances.length &&
      before.every(({ instance }, i) => instance === this.instances[i]?.instance);
    return isSame ? undefined : this.#changed();
  }
}
