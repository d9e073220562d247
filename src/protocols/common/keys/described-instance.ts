/**
 * Recognises keys by which providers announce themselves. The member that takes the request does this, never the
 * state machine: a key that cannot be parsed is an ordinary key.
 */

import { givenMetadata } from "../../../base/lib/reserved.ts";
import { withWholeCharacters } from "../../../base/lib/characters.ts";
import { isServiceName } from "../../../base/lib/names.ts";
import { declarationFault } from "../../../state/registry/declaration.ts";
import { keyRoots, type DescribedInstance, type Key } from "../../../state/keyspace/model.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { environmentName, withEnvironment } from "./environments.ts";
import { frameworks, type KeyNames } from "./frameworks.ts";
import { withProtocol } from "../../../state/registry/labels.ts";

const patterns = frameworks.map((framework) => ({ parts: framework.key.split("/"), framework }));

const decoder = new TextDecoder();

/**
 * `key`: without the root of the protocol. A key without a lease registers no
 * instance. But the framework's consumers call its address, so it needs the right for the service too.
 * `lease`: only the id of an etcd lease matters.
 */
export function describedInstance(key: string, value: Uint8Array, lease = 0n): DescribedInstance | undefined {
  const described = recognised(key.split("/"), decoder.decode(value), lease);
  if (described === undefined) return undefined;
  const { service, id, declared } = described;
  // The registry would refuse an invalid one, and it can take several times as much in the log as the value.
  const isValid = isServiceName(service) && isServiceName(id);
  return isValid && declarationFault(declared, registryLimits) === null ? described : undefined;
}

/** The same as `Put.instance` takes it: marked with the protocol of the key. */
export function instanceToPut(
  protocol: "etcd" | "zookeeper" | "consul",
  ...key: Parameters<typeof describedInstance>
): DescribedInstance | undefined {
  const described = describedInstance(...key);
  return described && { ...described, declared: withProtocol(protocol, described.declared) };
}

/** `describedInstance` for a key with its root. ZooKeeper's nodes have their depth after the root. */
export function describedByKey({
  name,
  value,
  lease,
}: Pick<Key, "name" | "value"> & { readonly lease?: string | undefined }): DescribedInstance | undefined {
  const start = name.indexOf("/", name.startsWith(keyRoots.zookeeper) ? keyRoots.zookeeper.length : 0);
  return describedInstance(name.slice(start + 1), value, etcdLeaseIn(lease));
}

/** The id in the name of a lease. 0 for no lease, and for the sessions of other protocols. */
export function etcdLeaseIn(name = ""): bigint {
  const digits = name.startsWith(keyRoots.etcd) ? name.slice(keyRoots.etcd.length) : "";
  return /^[\da-f]+$/.test(digits) ? BigInt(`0x${digits}`) : 0n;
}

function recognised(key: readonly string[], text: string, lease: bigint): DescribedInstance | undefined {
  const value = text.startsWith("{") ? parsed(text) : text;
  for (const { parts, framework } of patterns) {
    const names = namesIn(key, parts);
    if (names === null || framework.isAmbiguous?.(names, lease) === true) continue;
    const described = framework.read(names, value);
    if (described === undefined) continue;
    // A provider cannot set what gateways keep in the metadata.
    const declared = { ...described.declared, metadata: givenMetadata(described.declared) };
    if (framework.consumers === undefined) return { ...described, declared };
    const environment = environmentName(framework.name, key.slice(0, -2));
    return { ...described, declared: withEnvironment(declared, environment) };
  }
  return undefined;
}

/** Null if the end of the key does not have the pattern. */
function namesIn(key: readonly string[], pattern: readonly string[]): KeyNames | null {
  const start = key.length - pattern.length;
  if (start < 0) return null;
  let [service, id] = ["", ""];
  for (const [i, part] of pattern.entries()) {
    const given = key[start + i]!;
    if (part === "{service}") service = given;
    else if (part === "{id}") id = given;
    else if (part !== given) return null;
  }
  return { service, id };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(withWholeCharacters(text));
  } catch {
    return null;
  }
}
