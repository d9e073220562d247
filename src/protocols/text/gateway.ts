/** The addresses of a service as lines of text, for brpc's naming service `http://` and for shell scripts. */

import { longText } from "../../serving/listeners/http/long-response.ts";
import { read, type Endpoint } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { filterParameters, toFilter } from "../../serving/listeners/http/parameters.ts";
import { name, oneOf, serviceName } from "../../serving/input/schema-parts.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { type LongText } from "../../base/lib/long-text.ts";
import { scaleFor, type Scale } from "../../base/lib/split-scale.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { versionOf } from "../../state/registry/labels.ts";
import { splitOf, weightedIfUp, withoutVersionsAtZero } from "../common/split-weights.ts";
import type { Gateway } from "../gateway.ts";

export const textEndpoints: readonly Endpoint[] = [
  read({
    id: "listAsText",
    policy: policies.discover,
    path: "/text/{service}",
    summary: "One line `host:port` for each instance.",
    params: { service: serviceName },
    query: {
      ...filterParameters,
      namespace: name.optional(),
      column: oneOf(["tags", "weight"])
        .optional()
        .describe("A second column after the address, separated by a space."),
    },
    responses: [{ status: 200, description: "The lines.", schema: null, mediaTypes: ["text/plain"] }],
    handle: async ({ caller, params: { service }, query }) => {
      const { namespace = caller.namespace } = query;
      const filter = toFilter(query);
      const instances = caller.view.instances(namespace, service, filter);
      // Nobody balances calls over a list with other statuses. It is for scripts that need every instance.
      const isForCalls = filter.statuses?.every((status) => status === "up") === true;
      const split = isForCalls ? splitOf(caller.view, instances) : [];
      return longText(
        { caller },
        linesOf(instances, split, query.column ?? null, query.limit),
        "text/plain; charset=utf-8",
      );
    },
  }),
];

export const gateway: Gateway = { routes: () => textEndpoints };

type Column = "tags" | "weight" | null;

function* linesOf(
  selected: readonly Instance[],
  split: TrafficSplit,
  column: Column,
  limit?: number,
): LongText {
  // brpc filters by the tags, and a partition may have no other version.
  const kept = column === "tags" ? selected : yield* withoutVersionsAtZero(split, selected);
  const instances = kept.slice(0, limit);
  const isScaled = column === "weight" && split.length > 0;
  const scale = isScaled ? yield* scaleFor(split, instances.values().map(weightedIfUp)) : null;
  for (const instance of instances) yield `${lineOf(effective(instance), column, scale)}\n`;
}

function lineOf(declared: Declaration, column: Column, scale: Scale | null): string {
  const address = hostAndPort(declared);
  if (column === null) return address;
  const { weight } = declared;
  if (column === "weight") return `${address} ${scale?.({ version: versionOf(declared), weight }) ?? weight}`;
  // A tag may have any characters. A line break would begin a line, and a terminal obeys escapes and bidi marks.
  const tags = declared.tags.map((tag) => tag.replaceAll(/[\s\p{Cc}\p{Bidi_Control}]/gu, "_")).join(",");
  return tags === "" ? address : `${address} ${tags}`;
}
