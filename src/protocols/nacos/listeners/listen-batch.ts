/** A client sends all its listeners in one request, over gRPC and HTTP. One that is refused must not stop the others. */

import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { givenName, nameOf, readName, type GivenName } from "../configurations/fields.ts";
import { configurationResource } from "../configurations/configurations.ts";

export interface Accepted {
  readonly given: GivenName;
  readonly name: ConfigurationName;
  readonly md5: string;
}

/** The listeners with a valid name that the token covers. If all are refused, it throws the first refusal. */
export function acceptedOf(caller: Caller, batch: readonly { readonly md5: string }[]): readonly Accepted[] {
  const accepted: Accepted[] = [];
  let refused: object | null = null;
  for (const one of batch) {
    const given = givenName.safeParse(one).data;
    const name = given && nameOf(caller, given);
    if (name && caller.rights.sees(configurationResource(name))) accepted.push({ given, name, md5: one.md5 });
    else refused ??= one;
  }
  try {
    // This also logs the missing grant.
    if (refused !== null) caller.must("see", configurationResource(readName(caller, refused)));
  } catch (error) {
    if (accepted.length === 0 || !(error instanceof RollcallError)) throw error;
  }
  return accepted;
}
