/** The addresses of a service as lines of text, for brpc's naming service `http://` and for shell scripts. */

import { longText } from "../../serving/listeners/http/long-response.ts";
import { read, type Endpoint } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { filterParameters, toFilter } from "../../serving/listeners/http/parameters.ts";
import { name, oneOf, serviceName } from "../../serving/input/schema-parts.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { type LongText } from "../../base/lib/long-text.ts";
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
      const instances = caller.view.instances(namespace, service, toFilter(query));
      return longText(
        { caller },
        linesOf(instances.slice(0, query.limit), query.column ?? null),
        "text/plain; charset=utf-8",
      );
    },
  }),
];

export const gateway: Gateway = { routes: () => textEndpoints };

type Column = "tags" | "weight" | null;

function* linesOf(instances: readonly Instance[], column: Column): LongText {
  for (const instance of instances) yield `${lineOf(effective(instance), column)}\n`;
}

function lineOf(declared: Declaration, column: Column): string {
  const address = hostAndPort(declared);
  if (column === null) return address;
  if (column === "weight") return `${address} ${declared.weight}`;
  // A tag may have any characters. A line break would begin a line, and a terminal obeys escapes and bidi marks.
  const tags = declared.tags.map((tag) => tag.replaceAll(/[\s\p{Cc}\p{Bidi_Control}]/gu, "_")).join(",");
  return tags === "" ? address : `${address} ${tags}`;
}
