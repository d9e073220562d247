/** A heartbeat renews the lease of an instance, and registers it when there is none. */

import { permanentMark } from "../../base/lib/reserved.ts";
import type { Caller, WriteLimits } from "../../serving/contract.ts";
import { parseWith } from "../../serving/input/json.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { InstanceKey } from "../../state/registry/model.ts";
import { readAddress } from "./addresses.ts";
import { withProtocol } from "../../state/registry/labels.ts";

interface Heartbeat {
  /** The header that has the address, for errors. */
  readonly header: string;
  readonly address: string;
  /** 0 means forever. */
  readonly ttlMs: number;
}

export async function keepRegistered(
  { caller, options }: { readonly caller: Caller; readonly options: WriteLimits },
  service: Omit<InstanceKey, "id">,
  { header, address, ttlMs }: Heartbeat,
): Promise<void> {
  const { scheme, ...place } = readAddress(address, header);
  const lease =
    ttlMs > 0 ? { ttlMs } : { ttlMs: registryLimits.ttlMsMax, metadata: Object.fromEntries([permanentMark]) };
  const given = parseWith(registration, { ...place, ...lease, ...(scheme !== null && { scheme }) });
  const declared = withProtocol("header", toDeclaration(given));
  const key = { ...service, id: idOf(address) };
  try {
    // A renewal keeps what operators have changed, such as the status `draining`.
    await caller.renew({ key, incarnation: null, status: null }, options.timeoutMs);
  } catch (error) {
    if (!(error instanceof RollcallError && error.code === "not_registered")) throw error;
    // After a restore it is still there, and its id says that the address is right.
    if (caller.view.instance(key) !== null) return;
    await caller.write(
      { kind: "register", ...key, declared, session: null, ifAbsent: false, ifRevision: null },
      options,
    );
  }
}

/** The address, with `[::1]:80` written as `0::1:80`. Stored instances have such ids, so the form must stay. */
function idOf(address: string): string {
  return address.replaceAll(/[[\]]/g, "").replace(/^:/, "0:");
}
