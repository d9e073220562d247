/**
 * Registers an instance with the client library, which renews its lease, until this process is asked to stop.
 */

import { namedNamespace } from "../../client/cluster/paths.ts";
import { Registry, type Declaration } from "../../client/registry.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import type { Context } from "../context.ts";
import { note } from "../output/output.ts";
import { drainNotes } from "./polls.ts";
import { failureInWords } from "../requests/refusals.ts";

/** A registry client that prints what happens to its registrations. This process ends them itself. */
export function openRegistry({ connection }: Context): Registry {
  const { servers, token } = connection;
  const registry = new Registry(
    {
      servers,
      token: token ?? undefined,
      clientName: "rollcall command",
      deregisterOnExit: false,
    },
    { drainObserver: drainNotes(), variables: {} },
  );
  registry.on("waiting", (registration, error) =>
    note(`${writeInstance(registration)} is not registered yet; trying again ... (${failureInWords(error)})`),
  );
  registry.on("lost", (registration) =>
    note(`${writeInstance(registration)} is not listed now; registering it again ...`),
  );
  registry.on("refused", (registration, error) =>
    note(`A request for ${writeInstance(registration)} was refused: ${failureInWords(error)}`),
  );
  registry.on("regained", (registration) => note(`${writeInstance(registration)} is listed again.`));
  registry.on("superseded", (registration) =>
    note(
      `Another process has registered ${writeInstance(registration)}. This process registers again when that one leaves.`,
    ),
  );
  return registry;
}

/** `register --keep`. */
export async function keepRegistered(context: Context, declaration: Declaration): Promise<void> {
  const stopRequested = new Promise<void>((resolve) => {
    const ignoreSignals = onStopSignals(() => {
      ignoreSignals();
      resolve();
    });
  });
  const registry = openRegistry(context);
  const namespace = namedNamespace(context.namespace);
  const timeoutMs = context.connection.timeoutMs;
  const registration = await registry.register({ namespace, ...declaration }, { timeoutMs });
  const name = writeInstance(registration);
  const listed = registration.ready().then(({ instance }) => {
    context.printDone(`${name} is registered until Ctrl-C.`, { instance });
  });
  try {
    await Promise.race([stopRequested, listed.then(() => stopRequested)]);
  } finally {
    await registry.close();
  }
  note(`${name} deregistered.`);
}
