/** What a client wants by a name such as `payments;namespace=prod;version=2;tag=blue`. */

import type { InstanceFilter } from "../../state/registry/view.ts";

export interface Wanted {
  readonly namespace: string;
  readonly service: string;
  readonly filter: InstanceFilter;
}

/** gRPC also sends the name as the host of each call, where `;` and `=` are allowed, and `/` and `?` are not. */
const parameterPattern = /^(namespace|version|tag)=(.+)$/su;

/**
 * `namespace`: the one that counts if the name has none. A name whose parameters are not all known is that of a
 * service, which may have any characters.
 */
export function wantedBy(name: string, namespace: string): Wanted {
  const [service = "", ...given] = name.split(";");
  const parameters = given.map((one) => parameterPattern.exec(one));
  const isPlain = service === "" || parameters.includes(null);
  const valuesOf = (key: string): readonly string[] =>
    isPlain ? [] : parameters.flatMap((one) => (one?.[1] === key ? (one[2] ?? []) : []));
  return {
    namespace: valuesOf("namespace")[0] ?? namespace,
    service: isPlain ? name : service,
    filter: {
      statuses: null,
      tags: valuesOf("tag"),
      version: valuesOf("version")[0] ?? null,
      zone: null,
      metadata: [],
    },
  };
}
