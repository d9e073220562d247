/**
 * A registry whose log is written by hand: time moves when a test says so, and every entry goes through the
 * codec as a real one does.
 */

import assert from "node:assert/strict";
import { decodeCommands, encodeCommands } from "../../../src/state/machine/command-codec.ts";
import type {
  Command,
  CommandResult,
  Envelope,
  RegistryEvent,
  Success,
} from "../../../src/state/machine/commands.ts";
import type { Failure } from "../../../src/state/common/failure.ts";
import type { Instance, InstanceKey } from "../../../src/state/registry/model.ts";
import { compareText } from "../../../src/base/lib/names.ts";
import { takeSteps } from "../../../src/base/lib/steps.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { totalsOf, type StateRecord, type Totals } from "../../../src/state/common/record-format.ts";
import type { InstanceFilter } from "../../../src/state/registry/view.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { expireAt } from "../../support/values/expiry.ts";

export const everything: InstanceFilter = {
  statuses: null,
  tags: [],
  version: null,
  zone: null,
  metadata: [],
};

export interface Entry {
  readonly clusterTime: number;
  readonly commands: Uint8Array;
}

export type SuccessOf<Kind extends Success["kind"]> = Extract<Success, { kind: Kind }>;

export class Harness {
  /** Of the commands in each entry. An earlier one: as a cluster that is not upgraded yet. */
  version: number;
  registry = new Machine();
  now = 0;
  /** Every entry so far. */
  readonly log: Entry[] = [];
  /** How many presence connections there were. */
  connections = 0;
  /** The events of the last entry. */
  events: readonly RegistryEvent[] = [];
  /** What a store would hold if it had written every change taken so far. */
  readonly snapshot = new Map<string, Uint8Array>();
  /** Of all records in it, as the registry says. */
  totals: Totals = { count: 0, sum: 0 };

  constructor(version: number = commandVersion) {
    this.version = version;
  }

  /** Applies commands as one entry. */
  entry(...envelopes: Envelope[]): CommandResult[] {
    const commands = encodeCommands({ version: this.version, envelopes });
    this.log.push({ clusterTime: this.now, commands });
    const applied = this.registry.apply(decodeCommands(commands), this.now);
    this.events = applied.events;
    for (const result of applied.results) {
      if (result.ok && result.kind === "presence")
        this.connections = Math.max(this.connections, result.connection);
    }
    return applied.results;
  }

  /** Applies one command as one entry. */
  do<Kind extends Command["kind"]>(
    command: Extract<Command, { kind: Kind }>,
    envelope: Partial<Envelope> = {},
  ): SuccessOf<Kind> | Failure {
    const [result] = this.entry(anEnvelope(command, envelope));
    return result as SuccessOf<Kind> | Failure;
  }

  /** Like `do`, for a command that must succeed. */
  ok<Kind extends Command["kind"]>(
    command: Extract<Command, { kind: Kind }>,
    envelope: Partial<Envelope> = {},
  ): SuccessOf<Kind> {
    const result = this.do(command, envelope);
    if (!result.ok) throw new Error(`${command.kind} failed: ${result.code}: ${result.detail}`);
    return result;
  }

  /** Like `do`, for a command that must fail. */
  fails<Kind extends Command["kind"]>(
    command: Extract<Command, { kind: Kind }>,
    envelope: Partial<Envelope> = {},
  ): Failure {
    const result = this.do(command, envelope);
    if (result.ok) throw new Error(`${command.kind} succeeded`);
    return result;
  }

  /** Lets time pass, then expires what is due, as a leader would. */
  pass(ms: number): SuccessOf<"expire"> {
    this.now += ms;
    return this.ok(expireAt(this.registry, this.now, this.version));
  }

  find(key: InstanceKey): Instance {
    const instance = this.registry.instance(key);
    if (instance === null) throw new Error(`${key.id} is not registered`);
    return instance;
  }

  ids(service = "web"): string[] {
    return this.registry.instances("default", service, everything).map((instance) => instance.id);
  }

  /** Writes the changes to the snapshot, as a store does. */
  save(): void {
    const { puts, deletes, totals } = this.registry.takeChanges();
    this.totals = totals;
    for (const key of deletes) this.snapshot.delete(key);
    for (const [key, value] of puts) this.snapshot.set(key, value);
  }

  /** The snapshot as it comes back from a disk: in order of keys. */
  records(): StateRecord[] {
    return [...this.snapshot].sort(([left], [right]) => compareText(left, right));
  }

  /** Goes on as a member that was restarted. `earlier`: the machine to share memory with. */
  restart(earlier?: Machine): void {
    this.save();
    const { count, sum } = totalsOf(this.snapshot);
    assert.deepEqual(this.totals, { count, sum }, "a member would take this snapshot as damaged");
    this.registry = takeSteps(Machine.loadInSteps(this.records(), earlier), Infinity)!;
  }
}

export function anEnvelope(command: Command, changes: Partial<Envelope> = {}): Envelope {
  return { command, member: "n1", at: 1_700_000_000_000, idempotencyKey: null, by: null, ...changes };
}
