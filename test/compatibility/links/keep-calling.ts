/**
 * The story of a move with a real framework. One consumer at the old registry and one at Rollcall call without retries,
 * while the providers move over and back. No call may fail.
 *
 * The programs are like those in `frameworks/`: `consume` prints `2 answer: one two` after every 20 calls, and
 * `failed: ERROR` for each failed call. At SIGTERM, `provide NAME` leaves its registry and keeps serving.
 */

import { expect, onTestFinished } from "vitest";
import { compileCache } from "../../support/clusters/member-process.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startAs, type Servers } from "../clients.ts";

type Role = "provider" | "consumer";

interface Move {
  /** From `build`. */
  readonly command: string;
  /** The programs' last argument at the old registry. */
  readonly old: string;
  /** The programs' last argument at Rollcall. */
  readonly home: string;
  /** The arguments of `rollcall links run old`. */
  readonly link: string;
  /** The programs' tokens at the old registry, if it needs any. */
  readonly oldTokens?: Readonly<Record<Role, string>>;
}

/** A consumer chooses at random, so one round of calls may miss a provider that it still knows. */
const roundsInARow = 3;

/** `servers` must have the tokens `provider`, `consumer` and `link`. */
export async function keepCalling({ cluster }: Servers, move: Move): Promise<void> {
  const start = (side: "old" | "home", role: Role, what: string): ShellProcess => {
    const token = side === "home" ? role : (move.oldTokens?.[role] ?? "");
    const program = startAs(token, `${move.command} ${what} ${move[side]}`);
    onTestFinished(() => program.signal("SIGKILL"));
    return program;
  };
  const members = cluster.members.map(({ clientUrl }) => clientUrl).join(",");
  const link = new ShellProcess(
    `env NODE_COMPILE_CACHE=${compileCache} ${process.execPath} src/cli/main.ts link run --server ${members} --token link old ${move.link}`,
  );
  const one = start("old", "provider", "provide one");
  await link.printed("in sync");
  const consumers = [start("old", "consumer", "consume"), start("home", "consumer", "consume")];
  const bothCall = async (...names: readonly string[]): Promise<void> => {
    const wanted = `${names.length} answer: ${names.join(" ")}`;
    const reach = (consumer: ShellProcess): Promise<boolean> => {
      const from = consumer.output.length;
      const isReached = (): boolean => {
        const rounds = consumer.output.slice(from).match(/^\d+ answer:.*(?=\n)/gm) ?? [];
        return rounds.length >= roundsInARow && rounds.slice(-roundsInARow).every((line) => line === wanted);
      };
      return waitFor(isReached, { what: `${consumer.command} prints "${wanted}"`, withinMs: 120_000 });
    };
    await Promise.all(consumers.map(reach));
  };
  const stop = async (provider: ShellProcess, remaining: string): Promise<void> => {
    provider.signal("SIGTERM");
    await bothCall(remaining);
    provider.signal("SIGKILL");
    await provider.ended();
    await bothCall(remaining);
  };

  await bothCall("one");
  const calledFrom = consumers.map(({ output }) => output.length);

  const two = start("home", "provider", "provide two");
  await bothCall("one", "two");
  await stop(one, "two");

  start("old", "provider", "provide three");
  await bothCall("three", "two");
  await stop(two, "three");

  const failures = consumers.map(({ output }, i) => output.slice(calledFrom[i]).match(/^failed.*/gm) ?? []);
  expect({ old: failures[0], home: failures[1] }).toEqual({ old: [], home: [] });
}
