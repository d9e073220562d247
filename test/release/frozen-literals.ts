/** The texts and limits of each released command version, in test/fixtures/literals/. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as Versions from "../../src/state/common/versions.ts";
import type * as KeyspaceLimits from "../../src/state/keyspace/limits.ts";
import type * as RegistryLimits from "../../src/state/registry/limits.ts";
import { literalsOf } from "./literals.ts";

/** By the place where they stand. */
type Literals = Readonly<Record<string, readonly string[]>>;

const folder = new URL("../fixtures/literals/", import.meta.url);
const fileOf = (version: number): URL => new URL(`commands-${version}.json`, folder);

/** The literals in the checkout at `root`, and the rules and limits that it has in force at each version. */
export async function textsAndLimitsOf(root: string): Promise<Literals> {
  const load = (file: string): Promise<unknown> => import(join(root, "src/state", file));
  const { commandVersion, ruleVersions } = (await load("common/versions.ts")) as typeof Versions;
  const { limitsOf } = (await load("registry/limits.ts")) as typeof RegistryLimits;
  const { keyspaceLimitsOf } = (await load("keyspace/limits.ts")) as typeof KeyspaceLimits;
  const inForce: string[] = [];
  for (let version = 1; version <= commandVersion; version += 1) {
    const { length } = Object.values(ruleVersions).filter((one) => one === version);
    inForce.push(`version ${version} has ${length} rules`);
    for (const [name, value] of Object.entries({ ...limitsOf(version), ...keyspaceLimitsOf(version) }))
      inForce.push(`version ${version} has ${name} = ${value}`);
  }
  return { ...literalsOf(root), "in force": inForce };
}

export function frozenVersions(): readonly number[] {
  return readdirSync(folder).map((name) => Number(/\d+/.exec(name)));
}

export function readFrozen(version: number): Literals {
  return JSON.parse(readFileSync(fileOf(version), "utf8")) as Literals;
}

/** Throws if this version has a file: a release does not change afterwards. */
export function freeze(version: number, literals: Literals): void {
  writeFileSync(fileOf(version), `${JSON.stringify(literals, null, 2)}\n`, { flag: "wx" });
}
