/** The gateway's translations as links use them: from Consul's JSON to an instance with its mark, and back. */

import { consulMark } from "../../../base/lib/reserved.ts";
import { z } from "zod";
import { linkMarks } from "../../../base/lib/link-marks.ts";
import { parseWith } from "../../../serving/input/json.ts";
import type { Declaration } from "../../../state/registry/model.ts";
import { copiedOf, ownFactsOf, serviceAddressesOf, storedCopy, type Copied } from "./facts.ts";
import { definitionJson, withRepeats } from "./instances.ts";
import { serviceShape } from "./definition-schemas.ts";
import { describeService, hasLabels, hostOfNode } from "./service-definitions.ts";

type Metadata = Readonly<Record<string, string>>;

interface Linked extends Pick<Declaration, "host" | "port" | "weight" | "tags"> {
  readonly zone?: string | null | undefined;
  readonly metadata: Metadata;
}

/** A real Consul shows a mesh's defaults for every service. */
const plainService = z.preprocess((service: object) => ({ ...service, Proxy: null }), z.object(serviceShape));

/** The instance for an entry of Consul's health API. Throws `invalid_argument` if the gateway would refuse it. */
export function fromConsul(
  Node: NonNullable<Copied["node"]> & { readonly Node: string },
  Service: object,
  isWarning: boolean,
): Linked & { readonly zone: string | undefined } {
  const given = parseWith(plainService, Service);
  const { declared, facts } = describeService(
    given,
    { id: given.ID, node: Node.Node },
    hostOfNode(Node.Address),
  );
  const { host, port, weight, tags, zone } = declared;
  const copied = { facts, addresses: serviceAddressesOf({ declared }), node: Node, isWarning };
  return {
    host,
    port,
    weight,
    tags,
    zone: zone ?? undefined,
    metadata: { ...given.Meta, ...markFor(copied) },
  };
}

/** What a copy needs besides the plain fields of this instance of Rollcall. Empty if it needs nothing. */
export function copyMarkOf(instance: Linked, isWarning: boolean): Metadata {
  if (!Object.hasOwn(instance.metadata, consulMark)) return isWarning ? markFor({ isWarning }) : {};
  const declared = declaredOf(instance);
  const facts = ownFactsOf({ declared });
  const shown = definitionJson(declared, facts ?? {}, serviceAddressesOf({ declared }), !facts?.isExternal);
  return markFor({
    // The copy does not follow the address of the node.
    facts: facts && { ...facts, isAtNode: undefined, definitions: undefined },
    addresses: shown.TaggedAddresses,
    node: facts?.isExternal ? { ID: "", Address: instance.host, TaggedAddresses: {}, Meta: {} } : undefined,
    isWarning,
  });
}

/** The service as the gateway would show it, but always with an address. `hasNodeLabels`: see `Facts`. */
export function toConsul(instance: Linked) {
  const { facts, addresses = {}, node, isWarning = false } = copiedOf(instance.metadata[linkMarks.consul]);
  const declared = { ...declaredOf(instance), tags: withRepeats(instance.tags, facts) };
  return {
    definition: definitionJson(declared, { ...facts, isAtNode: false }, addresses),
    hasNodeLabels: facts?.hasNodeLabels === true || (node !== undefined && hasLabels(node)),
    isWarning,
  };
}

function declaredOf(instance: Linked) {
  return { ...instance, zone: instance.zone ?? null, metadata: Object.entries(instance.metadata) };
}

/** Drops the fields that the schema does not know. */
function markFor(copied: Copied): Metadata {
  return { [linkMarks.consul]: JSON.stringify(storedCopy.parse(copied)) };
}
