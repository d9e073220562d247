// The rules that make the command safe in a script. Each test walks all commands, and collects what breaks its rule.

import { writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { RollcallError } from "../../src/base/lib/errors.ts";
import { isExcepted } from "../../src/cli/empty-values.ts";
import { needs } from "../support/needs.ts";
import type { Ended } from "./commands.ts";
import { commands, examples, exceptions, program } from "./rules-examples.ts";
import { aWorld, filesHere, tidyUp, writesOf } from "./rules-world.ts";

const calls = Object.entries(examples).flatMap(([name, lines]) =>
  lines.map((line) => {
    const [words, marked] = [name.split(" "), line.split(" ").filter(Boolean)];
    const given = marked.map((word) => word.replace("@", ""));
    const text = `${name} ${given.join(" ")}`;
    return { name, words, marked, given, text, args: [...words, ...given], isFirst: line === lines[0] };
  }),
);
type Call = (typeof calls)[number];

const begins = ({ text }: Call, start: string): boolean =>
  text === start || `${text} `.startsWith(`${start} `);

function holds(rule: keyof typeof exceptions, call: Call): boolean {
  return !Object.keys(exceptions[rule]).some((start) => begins(call, start));
}

const ending = calls.filter((call) => holds("ends", call));
const succeeding = ending.filter((call) => holds("succeeds", call));

const told = (args: readonly string[], { status, printed, noted }: Ended): string =>
  `${JSON.stringify(args)} exits with ${status}: ${printed}${noted}`;

/** The call once for each of its arguments and options, with that one set to `value`. */
function* withValue(
  { name, words, given }: Call,
  value: string,
): Generator<readonly [string, readonly string[]]> {
  const command = commands.get(name)!;
  const count =
    given.findLastIndex((_, i) => !given.slice(0, i + 1).some((word) => word.startsWith("-"))) + 1;
  for (const [i, argument] of command.registeredArguments.entries()) {
    const operands = Array.from({ length: Math.max(count, i + 1) }, (_, at) =>
      at < count ? given[at]! : "x",
    );
    yield [argument.name(), [...words, ...operands.with(i, value), ...given.slice(count)]];
  }
  const inherited = command.parent === program ? [] : command.parent!.options;
  for (const { long, required, optional } of [...command.options, ...inherited])
    if (required || optional)
      yield [
        long!,
        [
          ...words,
          ...(given.includes(long!) ? given.with(given.indexOf(long!) + 1, value) : [...given, long!, value]),
        ],
      ];
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

test("every command has an example, and every exception is about something that exists", () => {
  expect(Object.keys(examples).toSorted()).toEqual([...commands.keys()].toSorted());
  const { empty, ...others } = exceptions;
  const starts = Object.values(others).flatMap((reasons) => Object.keys(reasons));
  expect(starts.filter((start) => !calls.some((call) => begins(call, start)))).toEqual([]);
  const places = calls.flatMap((call) =>
    [...[...withValue(call, "")].map(([place]) => place), ...program.options.map(({ long }) => long)].flatMap(
      (place) => [place, `${call.words[0]} ${place}`, `${call.name} ${place}`],
    ),
  );
  expect(Object.keys(empty).filter((place) => !places.includes(place))).toEqual([]);
});

test("a command prints JSON with -o json, and a second run succeeds and changes nothing (long)", async (context) => {
  needs(context, "openssl");
  let world = await aWorld();
  const files = filesHere();
  const broken: string[] = [];
  const state = async (): Promise<string> => {
    const lists = ["instances -A -o wide", "keys list", "configurations history a.yaml", "tokens list"];
    const printed = [];
    for (const list of lists) printed.push((await world.run(list.split(" "))).printed);
    // Ages and revisions move on.
    return printed.join("").replaceAll(/\t[^\t]* ago\t\d+|\t\d+\tno$/gm, "");
  };
  for (const call of succeeding) {
    const args = [...call.args, "-o", "json"];
    const writes = writesOf(world);
    const ends = [await world.run(args)];
    const hasWritten = writesOf(world) > writes;
    if (holds("repeats", call)) {
      const before = hasWritten ? await state() : "";
      ends.push(await world.run(args));
      if (hasWritten && (await state()) !== before)
        broken.push(`${call.text} changes something the second time`);
    }
    for (const [i, ended] of ends.entries())
      if (ended.status !== 0) broken.push(`Run ${i + 1} of ${told(args, ended)}`);
      else if (holds("json", call) && !isJson(ended.printed)) broken.push(`No JSON: ${told(args, ended)}`);
    if (hasWritten) world = await aWorld(world.issuer);
    else tidyUp(files);
  }
  expect(broken).toEqual([]);
});

test("a command whose write is refused exits with the status of that refusal, also for many things", async (context) => {
  needs(context, "openssl");
  const world = await aWorld();
  const files = filesHere();
  const refusals = [
    [new RollcallError("forbidden", "no"), 7],
    [new RollcallError("internal", "lost", { outcome: "unknown" }), 6],
  ] as const;
  const broken: string[] = [];
  let refused = 0;
  for (const call of succeeding)
    for (const [refusal, status] of refusals) {
      world.member.refusals.splice(0, Infinity, ...Array.from({ length: 100 }, () => refusal));
      const ended = await world.run(call.args);
      tidyUp(files);
      if (world.member.refusals.length === 100) break;
      refused += 1;
      if (ended.status !== status) broken.push(told(call.args, ended));
    }
  expect(broken).toEqual([]);
  expect(refused).toBeGreaterThan(80);
});

test("a command that needs a member exits with 5 if none responds, and with 7 without a token", async (context) => {
  needs(context, "openssl");
  const world = await aWorld();
  const files = filesHere();
  const broken: string[] = [];
  for (const call of ending.filter((one) => holds("keepsStatus", one))) {
    const { args } = call;
    const url = process.env["ROLLCALL_SERVER"];
    vi.stubEnv("ROLLCALL_SERVER", "http://127.0.0.1:1");
    const alone = await world.run(args);
    vi.stubEnv("ROLLCALL_SERVER", url);
    tidyUp(files);
    const needsMember = !holds("needsMember", call) ? 0 : 5;
    if (alone.status !== needsMember) broken.push(told(args, alone));
    if (needsMember === 0 || !holds("needsToken", call)) continue;
    const stranger = await world.run([...call.args, "--token", ""]);
    if (stranger.status !== 7) broken.push(told(call.args, stranger));
  }
  expect(broken).toEqual([]);
});

test("an empty argument or option is wrong usage, and changes nothing", async () => {
  const world = await aWorld();
  const [writes, files] = [writesOf(world), filesHere()];
  const broken: string[] = [];
  for (const call of calls.filter(({ isFirst }) => isFirst))
    for (const [place, args] of withValue(call, "")) {
      if (isExcepted(call.words, place)) continue;
      const ended = await world.run(args);
      if (ended.status !== 2 || !/is empty|'' is invalid|cannot be used with/.test(ended.noted))
        broken.push(told(args, ended));
    }
  for (const { long } of program.options.filter(({ required }) => required)) {
    const args = ["deregister", "web/a1", long!, ""];
    if (!isExcepted([], long!) && (await world.run(args)).status !== 2) broken.push(args.join(" "));
  }
  expect(broken).toEqual([]);
  expect([writesOf(world), filesHere()]).toEqual([writes, files]);
});

test.each([
  "keys put etcd /empty ''",
  "keys export etcd --all",
  "keys export etcd --all new",
  "keys delete etcd --all --yes",
])("%s works, because an empty value or all keys are meant", async (line) => {
  const ended = await (await aWorld()).run(line.split(" ").map((word) => word.replace("''", "")));
  expect(ended).toMatchObject({ status: 0 });
});

test("a name that does not exist gives status 3, and nothing is reported as done", async () => {
  const world = await aWorld();
  const files = filesHere();
  const broken: string[] = [];
  for (const call of ending)
    for (const [i, word] of call.marked.entries()) {
      if (!word.startsWith("@")) continue;
      const args = [...call.words, ...call.given.with(i, "misspelt")];
      const ended = await world.run(args);
      if (ended.status !== 3 || ended.printed !== "") broken.push(told(args, ended));
    }
  expect(broken).toEqual([]);
  expect(filesHere()).toEqual(files);
});

// `run` rejects where the program would print a stack trace.
test.for(["mine", "mine/below", "."])(
  "%j as any argument or option prints no stack trace, and destroys no file (long)",
  async (value, context) => {
    needs(context, "openssl");
    const world = await aWorld();
    writeFileSync("mine", '{"precious": true}');
    const files = filesHere();
    const broken: string[] = [];
    for (const call of ending.filter((one) => one.isFirst))
      for (const [, args] of withValue(call, value)) {
        await world.run(args).catch((error: unknown) => broken.push(`${args.join(" ")}: ${String(error)}`));
        const now = filesHere();
        for (const [name, bytes] of files)
          if (now.get(name)?.equals(bytes) !== true) broken.push(`${args.join(" ")} has changed ${name}`);
        tidyUp(files);
      }
    expect(broken).toEqual([]);
  },
);
