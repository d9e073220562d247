/** What Eureka's clients ask about a whole namespace, indexed: the hash code, an id, a virtual address. */

import { MultiMap } from "../../base/lib/multi-map.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { PathNames } from "../../serving/listeners/http/endpoint.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import type { InstanceIndex } from "../common/instance-feed.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { fieldsOf } from "./fields.ts";
import { statusOf } from "./instances.ts";
import { hashcodeOfCounts } from "./statuses.ts";

export type Lookup = "id" | "vipAddress" | "secureVipAddress";

export class Applications implements InstanceIndex {
  readonly #instances = new Map<string, Instance>();
  readonly #counts = new Map<string, number>();
  /** By `LOOKUP VALUE`. */
  readonly #found = new MultiMap<Instance>();

  get hashcode(): string {
    return hashcodeOfCounts(this.#counts);
  }

  find(lookup: Lookup, value: string): readonly Instance[] {
    return this.#found.get(`${lookup} ${value}`);
  }

  put(instance: Instance): void {
    this.delete(instance);
    this.#instances.set(joinNames(instance.service, instance.id), instance);
    count(this.#counts, instance, 1);
    for (const term of termsOf(instance)) this.#found.add(term, instance);
  }

  delete({ service, id }: InstanceKey): void {
    const key = joinNames(service, id);
    const instance = this.#instances.get(key);
    if (instance === undefined) return;
    this.#instances.delete(key);
    count(this.#counts, instance, -1);
    for (const term of termsOf(instance)) this.#found.delete(term, instance);
  }
}

/** An instance may have several virtual addresses, separated by commas. More than this many are not found. */
const addressesMax = 32;

function termsOf(instance: Instance): ReadonlySet<string> {
  const fields = fieldsOf(instance);
  const addresses = (lookup: "vipAddress" | "secureVipAddress"): readonly string[] =>
    fields[lookup]?.split(",", addressesMax).map((address) => `${lookup} ${address}`) ?? [];
  return new Set([`id ${instance.id}`, ...addresses("vipAddress"), ...addresses("secureVipAddress")]);
}

/**
 * The instances as `UP_3_` or `DOWN_1_UP_2_`. A client that fetches only changes compares this with its own list, and
 * fetches everything if they differ.
 */
export function* hashcodeOf(instances: Iterable<Instance>): Steps<string> {
  const counts = new Map<string, number>();
  yield* forEachInSteps(instances, (instance) => count(counts, instance, 1));
  return hashcodeOfCounts(counts);
}

function count(counts: Map<string, number>, instance: Instance, change: 1 | -1): void {
  const status = statusOf(instance);
  counts.set(status, (counts.get(status) ?? 0) + change);
}

/** The service of the application in the path. Eureka writes names in upper case, and other protocols in lower case. */
export function serviceInPath({ app = "" }: PathNames): string {
  return app.toLowerCase();
}
