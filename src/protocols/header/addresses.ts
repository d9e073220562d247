/**
 * Addresses as GeeRPC writes them, `tcp@10.0.0.7:9999`: the scheme of an instance, its host and its port.
 * They come back exactly as they were sent, because nothing else is accepted.
 */

import type { Caller } from "../../serving/contract.ts";
import { invalidArgument, preview } from "../../serving/input/invalid.ts";
import { hostAndPort, withoutBrackets } from "../../base/lib/host-and-port.ts";
import { statusOf, type Declaration, type Instance } from "../../state/registry/model.ts";
import { mapInSteps, type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { splitOf, withoutVersionsAtZero } from "../common/split-weights.ts";

type Address = Pick<Declaration, "scheme" | "host" | "port">;

export function addressesOf(caller: Caller, namespace: string, service: string): Promise<string[]> {
  const instances = caller.view.instances(namespace, service);
  return inTurns(calledAmong(instances, splitOf(caller.view, instances)), caller);
}

function* calledAmong(instances: readonly Instance[], split: TrafficSplit): Steps<string[]> {
  const kept = yield* withoutVersionsAtZero(split, instances);
  return yield* mapInSteps(kept, (one) => (statusOf(one) === "up" ? writeAddress(one.declared) : undefined));
}

function writeAddress({ scheme, host, port }: Address): string {
  return `${scheme === null ? "" : `${scheme}@`}${hostAndPort({ host, port })}`;
}

/** Throws `invalid_argument`, which names the header. The host and the scheme still have to be checked. */
export function readAddress(address: string, header: string): Address {
  const [, scheme = null, host = "", port] = /^(?:([^@]+)@)?(.+):(\d{1,5})$/.exec(address) ?? [];
  const read = { scheme, host: withoutBrackets(host), port: Number(port) };
  if (writeAddress(read) === address) return read;
  const detail = `must be an address such as tcp@10.0.0.7:9999 or 10.0.0.7:9999; got ${preview(address)}`;
  throw invalidArgument([{ pointer: header, detail }]);
}
