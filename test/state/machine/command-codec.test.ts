import * as fc from "fast-check";
import { unpack } from "msgpackr";
import { expect, test } from "vitest";
import { DecodeError, encode } from "../../../src/base/lib/message-pack.ts";
import {
  commandToArray,
  decodeCommands,
  encodeCommands,
  UnknownCommandError,
} from "../../../src/state/machine/command-codec.ts";
import type { Command, CommandBatch } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { checkProperty } from "../../support/property.ts";
import { anEnvelope } from "./harness.ts";
import { entry } from "./random-commands.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

test("a batch is decoded as it was encoded", async () => {
  await checkProperty("machine/command-codec", 500, entry, ({ envelopes }) => {
    const batch: CommandBatch = { version: commandVersion, envelopes };
    expect(decodeCommands(encodeCommands(batch))).toEqual(batch);
  });
});

test("renewals are a plain list of numbers", () => {
  expect(commandToArray({ kind: "renew", incarnations: [7, 8, 9] })).toEqual([2, [7, 8, 9]]);
});

test("a renewal by name keeps its load, and has no field for it without one", () => {
  const plain: Command = { kind: "renewOne", ...aKey("a"), incarnation: 7, status: null };
  for (const command of [plain, { ...plain, loadPercent: 0 }]) {
    const batch = decodeCommands(encodeCommands({ version: 2, envelopes: [anEnvelope(command)] }));
    expect(batch.envelopes[0]?.command).toStrictEqual(command);
  }
  expect(commandToArray(plain)).toHaveLength(4);
});

test("a field of a patch that is absent stays absent, and one that is null stays null", () => {
  const command: Command = {
    kind: "patch",
    ...aKey("a"),
    changes: { zone: null, port: 1 },
    incarnation: null,
    ifRevision: null,
  };
  const batch = decodeCommands(encodeCommands({ version: 1, envelopes: [anEnvelope(command)] }));
  expect(batch.envelopes[0]?.command).toStrictEqual(command);
});

const nonsense: readonly (readonly unknown[])[] = [
  [],
  [1],
  [1, {}],
  [1, [], "more"],
  [1.5, []],
  ["1", []],
  [1, [[]]],
  [1, [["n1", 0, null, null]]],
  [1, [["n1", 0, null, null, []]]],
  [1, [["n1", 0, null, null, [2, [1, "2"]]]]],
  [1, [["n1", 0, null, null, [2, [1.5]]]]],
  [1, [["n1", 0, null, null, [6, "more"]]]],
  [1, [["n1", 0, null, null, [6], "more"]]],
  [1, [["n1", Number.NaN, null, null, [6]]]],
  [1, [["n1", 0, null, null, [5, ["default", "web"], null]]]],
  [1, [["n1", 0, null, null, [10, [[10, [[6]]]]]]]],
  [1, [["n1", 0, null, null, [4, ["d", "w", "a"], ["__proto__", [1]], null, null]]]],
  [1, [["n1", 0, null, null, [4, ["d", "w", "a"], ["host", [1]], null, null]]]],
  [1, [["n1", 0, null, null, [4, ["d", "w", "a"], ["host"], null, null]]]],
];

test.each(nonsense.map((fields) => [fields]))("%j is no batch", (fields) => {
  expect(() => decodeCommands(encode(fields))).toThrow(DecodeError);
});

test("bytes with 500,000 nested lists are refused", () => {
  const envelopes = [anEnvelope(register("a", { host: "here", port: 80 }))];
  const bytes = encodeCommands({ version: commandVersion, envelopes });
  const tags = bytes.indexOf(0x90, bytes.indexOf("here"));
  const deep = Buffer.concat([bytes.subarray(0, tags), Buffer.alloc(500_000, 0x91), bytes.subarray(tags)]);
  expect(() => decodeCommands(deep)).toThrow(DecodeError);
});

test("a batch with one value replaced is refused, or applies without an error", async () => {
  const command: fc.Arbitrary<CommandBatch> = entry.map(({ envelopes }) => ({ version: 1, envelopes }));
  const junk = fc.constantFrom(null, -1, 1e300, "", "up", [], [[]], {}, true, Number.NaN, 2 ** 53);
  const spoilt = fc.tuple(command, fc.nat(200), junk);
  await checkProperty("machine/command-codec", 1_000, spoilt, ([batch, position, value]) => {
    const decoded = decodeOrRefuse(replaceAt(unpack(encodeCommands(batch)), position, value) as unknown[]);
    const envelopes = decoded?.envelopes ?? [];
    expect(new Machine().apply({ version: 1, envelopes }, 1_000).results).toHaveLength(envelopes.length);
  });
});

/** Null when it was refused in one of the two ways that there are. */
function decodeOrRefuse(fields: readonly unknown[]): CommandBatch | null {
  try {
    return decodeCommands(encode(fields));
  } catch (error) {
    if (error instanceof DecodeError || error instanceof UnknownCommandError) return null;
    throw error;
  }
}

/** A copy of nested arrays in which the value number `position`, counted from outside in, is another. */
function replaceAt(value: unknown, position: number, replacement: unknown): unknown {
  let next = 0;
  const copy = (one: unknown): unknown => {
    const here = next;
    next += 1;
    if (here === position) return replacement;
    return Array.isArray(one) ? one.map(copy) : one;
  };
  return copy(value);
}

test("a newer version or an unknown command stops the member before anything is applied", () => {
  expect(() => decodeCommands(encode([commandVersion + 1, "whatever that may be"]))).toThrow(
    UnknownCommandError,
  );
  expect(() => decodeCommands(encode([1, [["n1", 0, null, null, [99, "?"]]]]))).toThrow(UnknownCommandError);

  const registry = new Machine();
  expect(() => registry.apply({ version: commandVersion + 1, envelopes: [] }, 0)).toThrow(
    `the log holds commands of version ${commandVersion + 1}, and this release knows commands up to version ${commandVersion}`,
  );
  const unknown = { kind: "dance" } as unknown as Command;
  const nested: Command = { kind: "batch", operations: [unknown as ReturnType<typeof register>] };
  for (const command of [unknown, nested]) {
    const envelopes = [anEnvelope(register("a")), anEnvelope(command)];
    expect(() => registry.apply({ version: 1, envelopes }, 0)).toThrow(UnknownCommandError);
  }
  expect(registry.revision).toBe(0);
});

test("exact names stay exact, in a grant and in the limits of a writer", () => {
  const grant = { right: "write", on: "services", namespace: null, prefix: "db" } as const;
  const limits = { servicePrefixes: ["a-"], leaseOwners: ["a"], serviceNames: ["db"] };
  const commands: readonly Command[] = [
    {
      kind: "addToken",
      name: "a",
      digest: "",
      grants: [grant, { ...grant, isExact: true }],
      lifetimeMs: null,
    },
    { kind: "transaction", compare: [], success: [], failure: [], limits },
  ];
  const batch = { version: commandVersion, envelopes: commands.map((command) => anEnvelope(command)) };
  expect(decodeCommands(encodeCommands(batch)).envelopes.map(({ command }) => command)).toEqual(commands);
});
