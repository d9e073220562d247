/** Says what the agent would do with a valid configuration, and what would not work. It runs nothing. */

import { accessSync, constants, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { counted } from "../../base/lib/in-words.ts";
import { printableLine } from "../../base/lib/printable.ts";
import { placeOf, type Configuration } from "./folder.ts";

/** Lines, without a final line break. */
export function reportOf({ files, services, checks, notes }: Configuration): string {
  const byService = Map.groupBy(checks, ({ fields }) => fields.ServiceID);
  const checksOf = (id: string): string =>
    byService
      .get(id)
      ?.map(({ definition }) => `${definition.id} (${definition.kind})`)
      .join(", ") ?? "no checks";
  const missing = checks.flatMap((check) => {
    const program = check.definition.kind === "script" ? check.definition.args[0] : undefined;
    return program === undefined || canRun(program)
      ? []
      : [
          `${placeOf(check)}: this check would be critical, because ${program} is missing or not executable here`,
        ];
  });
  return [
    `Read ${counted(files.length, "file")} with ${counted(services.length, "service")} and ${counted(checks.length, "check")}. No check was run.`,
    ...services.map(({ body }) => `  service ${body.ID}, port ${body.Port}: ${checksOf(body.ID)}`),
    ...(byService.has("") ? [`  node, and so every service: ${checksOf("")}`] : []),
    ...missing,
    ...notes,
  ]
    .map(printableLine)
    .join("\n");
}

function canRun(program: string): boolean {
  const folders = program.includes("/") ? [""] : (process.env["PATH"] ?? "").split(delimiter);
  return folders.some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return statSync(join(folder, program)).isFile();
    } catch {
      return false;
    }
  });
}
