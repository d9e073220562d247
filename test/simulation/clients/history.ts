/**
 * Everything that clients asked and were told about keys whose leases never run out. The linearizability
 * checker judges it.
 */

import type { Command, CommandResult } from "../../../src/state/machine/commands.ts";
import type { InstanceKey } from "../../../src/state/registry/model.ts";
import type { Operation } from "../linearizability/operation.ts";
import { pairOperation } from "./keys.ts";

interface Call {
  readonly client: string;
  readonly beganMs: number;
  readonly endedMs: number;
}

export class History {
  readonly #byKey = new Map<string, Operation[]>();

  /** `result` is null if the outcome is unknown: the write may still take effect. */
  wrote(
    call: Call & { readonly name: string; readonly command: Command },
    result: CommandResult | null,
  ): void {
    const { command } = call;
    const ofPair = pairOperation(command, result);
    if (ofPair !== null) {
      const { key, input, output } = ofPair;
      const endedMs = result === null ? Infinity : call.endedMs;
      return this.#add(key, { client: call.client, beganMs: call.beganMs, endedMs, input, output });
    }
    if (command.kind !== "register" && command.kind !== "patch" && command.kind !== "deregister") return;
    const host =
      command.kind === "register"
        ? command.declared.host
        : command.kind === "patch"
          ? (command.changes.host ?? "")
          : null;
    const found = result === null ? null : result.ok ? "done" : "absent";
    if (result !== null && !result.ok && result.code !== "not_registered") return;
    this.#add(command, {
      client: call.client,
      beganMs: call.beganMs,
      endedMs: result === null ? Infinity : call.endedMs,
      input:
        command.kind === "register"
          ? { kind: "set", value: host! }
          : command.kind === "patch"
            ? { kind: "change", value: host! }
            : { kind: "remove" },
      output: found,
    });
  }

  read(call: Call & { readonly key: InstanceKey }, host: string | null): void {
    const { client, beganMs, endedMs } = call;
    this.#add(call.key, { client, beganMs, endedMs, input: { kind: "read" }, output: { value: host } });
  }

  /** One history for each key. */
  histories(): ReadonlyMap<string, readonly Operation[]> {
    return this.#byKey;
  }

  #add(key: InstanceKey, operation: Operation): void {
    if (!isStable(key)) return;
    const name = `${key.service}/${key.id}`;
    const operations = this.#byKey.get(name) ?? [];
    operations.push(operation);
    this.#byKey.set(name, operations);
  }
}

/** Whether leases under this key never run out during a run. */
export function isStable(key: InstanceKey): boolean {
  return key.id.startsWith("stable");
}
