/**
 * Teams keep environments apart in one etcd by the base path of their keys, such as `/rpcx_test` and `/rpcx_prod`. An
 * instance remembers the base path of its key, so that the framework's consumers do not find it below another one.
 */

import type { Declaration } from "../../../state/registry/model.ts";
import { environmentMark } from "../../../base/lib/reserved.ts";

/** Such as `rpcx:rpcx_test`. Leading slashes do not count, because they differ between protocols. */
export function environmentName(framework: string, basePath: readonly string[]): string {
  return `${framework}:${basePath.filter((part) => part !== "").join("/")}`;
}

export function withEnvironment(declared: Declaration, environment: string): Declaration {
  return { ...declared, metadata: [...declared.metadata, [environmentMark, environment]] };
}

export function environmentIn({ metadata }: Declaration): string | undefined {
  return metadata.find(([key]) => key === environmentMark)?.[1];
}

/** Whether these are two environments of one framework. */
export function areApart(one: string, other: string | undefined): boolean {
  return other !== undefined && other !== one && other.startsWith(one.slice(0, one.indexOf(":") + 1));
}
