/** Runs a probe or a script once, in real time. */

import { CheckNetworks } from "../../base/net/check-networks.ts";
import { nodeClock, nodeScheduler } from "../../cluster/runtime/node-runtime.ts";
import { Prober } from "../../serving/prober/probe.ts";
import type { Runner, Time } from "./check.ts";
import { runScript } from "./script.ts";

export function realRunner(node: string): Runner {
  const time: Time = {
    now: () => nodeClock.monotonicMs(),
    after: (ms, task) => nodeScheduler.after(ms, task),
  };
  // A caller must not reach a cloud's metadata service through the agent. The operator's files may name any address.
  const probers = {
    file: new Prober(node, { allows: () => true }),
    request: new Prober(node, new CheckNetworks([])),
  };
  return {
    time,
    async run(definition, source, signal) {
      if (definition.kind === "script")
        return runScript(definition, time, signal).catch(({ code }: NodeJS.ErrnoException) => ({
          status: "critical" as const,
          output: `cannot start ${definition.args[0]} (${code})`,
        }));
      // These checks always have a host and a port of their own.
      const { outcome, output } = await probers[source].probe(
        definition,
        { host: "", port: 0 },
        (ms, timeOut) => {
          const cancel = time.after(ms, timeOut);
          signal.addEventListener("abort", timeOut);
          return () => {
            cancel();
            signal.removeEventListener("abort", timeOut);
          };
        },
      );
      if (outcome === "skipped") return null;
      return {
        status: outcome === "silent" ? "critical" : outcome,
        output: output.replace("by --check-networks", "for checks from the API"),
      };
    },
  };
}
