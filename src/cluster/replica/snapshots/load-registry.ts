/** Loads a registry from its records, a part in each turn, because a million instances take seconds. */

import { takeSteps } from "../../../base/lib/steps.ts";
import { Machine } from "../../../state/machine/machine.ts";
import type { StateSnapshot } from "../ports.ts";

export interface RegistryLoad {
  readonly snapshot: StateSnapshot;
  /** The registry that the new one will replace. */
  readonly earlier?: Machine;
  /** `loadStepsPerTurn` of the settings. */
  readonly stepsPerTurn: number;
  /** Runs a task in a later turn. */
  readonly inTurn: (task: () => void) => void;
  /** Runs in the turn of the last part. */
  readonly done: (registry: Machine) => void;
}

export function loadInTurns({ snapshot, earlier, stepsPerTurn, inTurn, done }: RegistryLoad): void {
  const loading = Machine.loadInSteps(snapshot.records, earlier);
  const next = (): void => {
    const registry = takeSteps(loading, stepsPerTurn);
    if (registry === null) inTurn(next);
    else done(registry);
  };
  inTurn(next);
}

/** The same as a promise, which rejects when the records are not valid. */
export function loadRegistry(snapshot: StateSnapshot, stepsPerTurn: number): Promise<Machine> {
  return new Promise((resolve, reject) => {
    const inTurn = (task: () => void): void => {
      setImmediate(() => {
        try {
          task();
        } catch (error) {
          reject(error as Error);
        }
      });
    };
    loadInTurns({ snapshot, stepsPerTurn, inTurn, done: resolve });
  });
}
