import type { Command } from "commander";
import type { Cluster } from "../../api/types.ts";
import { contextOf } from "../context.ts";

export function define(command: Command): void {
  command
    .argument("[member]", "the new leader (default: the voter with the most complete log)")
    .action(async (to: string | undefined) => {
      const { api, printDone } = contextOf(command);
      // This also finds a member that responds. The transfer itself is sent to that one only.
      await api.get<Cluster>("/v1/cluster");
      const body = to === undefined ? {} : { to };
      const led = await api.writeOnce<{ leader: string; term: number }>("POST", "/v1/cluster/leader", body);
      printDone(`${led.leader} leads in term ${led.term}.`, led);
    });
}
