import type { Command } from "commander";
import { ownVersion } from "../../base/config/package.ts";
import type { GlobalOptions } from "../global-options.ts";
import { asJson, print } from "../output/output.ts";

export function define(command: Command): void {
  command.action(() => {
    const version = ownVersion();
    print(command.optsWithGlobals<GlobalOptions>().output === "json" ? asJson({ version }) : version);
  });
}
