/** LEGACY: use `Caller.write`, `register` and `renew`. Takes a write to the member, and throws if it failed. */

import { RollcallError } from "../lib/errors.ts";
import type { Command, CommandResult } from "../machine/commands.ts";
import type { Register } from "../registry/commands.ts";
import type { InstanceKey } from "../registry/model.ts";
import type { RegistryMember, Renewal, RenewalResult, WriteOptions } from "../replica/registry-member.ts";

type SuccessOf<Kind> = Extract<CommandResult, { readonly ok: true; readonly kind: Kind }>;

/** Resolves once the command is committed and applied here. Throws a RollcallError when it failed. */
export async function submit<Kind extends Command["kind"]>(
  { member, options }: { readonly member: RegistryMember; readonly options: WriteOptions },
  command: Extract<Command, { readonly kind: Kind }>,
): Promise<SuccessOf<Kind>> {
  const result = await member.submit(command, options);
  if (!result.ok) {
    const { code, detail, revision } = result;
    throw new RollcallError(code, detail, revision === null ? {} : { currentRevision: revision });
  }
  if (result.kind !== command.kind) throw new Error(`a ${command.kind} got the result of a ${result.kind}`);
  return result as SuccessOf<Kind>;
}

/** Registers an instance, whatever was registered there before. */
export function registerInstance(
  call: { readonly member: RegistryMember; readonly options: WriteOptions },
  instance: InstanceKey & Pick<Register, "declared" | "health"> & { readonly session?: string },
): Promise<SuccessOf<"register">> {
  return submit(call, { kind: "register", session: null, ifAbsent: false, ifRevision: null, ...instance });
}

export type Renewed = Extract<RenewalResult, { readonly ok: true }>;
export type FailedRenewal = Extract<RenewalResult, { readonly ok: false }>;

/** Resolves once the lease is renewed. Throws a RollcallError when it failed. */
export async function renew(
  { member, options }: { readonly member: RegistryMember; readonly options: WriteOptions },
  renewal: Renewal,
): Promise<Renewed> {
  const [result] = await member.renew([renewal], options.timeoutMs);
  if (result === undefined) throw new Error("a renewal got no result");
  if (!result.ok) throw renewalError(result);
  return result;
}

export function renewalError({ code, detail, outcome, retryAfterMs }: FailedRenewal): RollcallError {
  return new RollcallError(code, detail, { outcome, ...(retryAfterMs === null ? {} : { retryAfterMs }) });
}
