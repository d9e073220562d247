/** Kills a singleton's processes if `run` itself is killed. They would otherwise work beside the next leader. */

import { spawn } from "node:child_process";
import { note } from "../output/output.ts";
import type { ChildProgram } from "./child-program.ts";

const lookEveryMs = 1_000;
/** Each line has the present pids. The kernel closes the pipe when `run` dies. */
const script = 'while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -KILL $pids';

/** Returns the function that ends the guard, and kills nothing. */
export function guardAgainstOrphans(child: ChildProgram): () => void {
  // In a session of its own, so that Ctrl-C does not end it.
  const guard = spawn("/bin/sh", ["-c", script], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  guard.on("error", ({ message }) =>
    note(`warning: if run is killed, its program keeps running: ${message}.`),
  );
  guard.stdin.on("error", () => {});
  const tell = (): void => void guard.stdin.write(`${child.look().join(" ")}\n`);
  tell();
  const timer = setInterval(tell, lookEveryMs);
  return () => {
    clearInterval(timer);
    guard.stdin.end("\n");
  };
}
