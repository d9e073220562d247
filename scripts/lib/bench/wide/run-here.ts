// Runs a command of `rollcall` in this process, to save the start of Node.

import { run } from "../../../../src/cli/program.ts";

export async function runHere(line: string, server: string, folder: string) {
  let output = "";
  const keep = (text: string | Uint8Array, ...more: readonly unknown[]): boolean => {
    output += String(text);
    (more.find((one) => typeof one === "function") as (() => void) | undefined)?.();
    return true;
  };
  const streams = [process.stdout, process.stderr];
  const before = process.cwd();
  process.chdir(folder);
  process.env["ROLLCALL_SERVER"] = server;
  process.env["ROLLCALL_TIMEOUT"] = "1m";
  for (const stream of streams) stream.write = keep;
  try {
    const more = line.startsWith("drain") ? ["--wait", "0", "--until", "undrain"] : [];
    return { status: await run([...line.trim().split(" "), ...more]), output };
  } finally {
    process.chdir(before);
    // The streams inherit their own method.
    for (const stream of streams) Reflect.deleteProperty(stream, "write");
  }
}
