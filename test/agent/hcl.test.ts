import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readService } from "../../src/agent/files/definitions.ts";
import { parseHcl } from "../../src/agent/files/hcl.ts";
import { Fault, type Value } from "../../src/agent/files/tree.ts";
import { checkProperty, damaged } from "../support/property.ts";

function plain(value: Value): unknown {
  if ("scalar" in value) return value.scalar;
  return "items" in value
    ? value.items.map(plain)
    : { fields: value.fields.map(([key, one]) => [key, plain(one)]) };
}

function faultOf(read: () => unknown): Fault | null {
  try {
    read();
    return null;
  } catch (error) {
    if (error instanceof Fault) return error;
    throw error;
  }
}

interface Written {
  readonly text: string;
  readonly meant: unknown;
}

const gap = fc.constantFrom(" ", "\n", "\t", ' # a "}\n', " // ]\n", " /* {\n # */ ");
const anyText = fc.oneof(fc.string(), fc.string({ unit: "binary" })).filter((text) => !text.includes("${"));
const quoted = fc
  .oneof(anyText, fc.integer(), fc.boolean())
  .map((meant) => ({ meant, text: JSON.stringify(meant) }));
const heredoc = fc
  .string()
  .map((line) => ({ meant: `${line}\n`, text: `<<-THE_END\n  ${line}\n  THE_END\n` }));
const { body } = fc.letrec<{ value: Written; body: Written }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    quoted,
    heredoc,
    fc.tuple(fc.array(tie("value"), { maxLength: 3 }), gap, fc.boolean()).map(([items, space, hasComma]) => ({
      meant: items.map(({ meant }) => meant),
      text: `[${items.map(({ text }) => text).join(`,${space}`)}${hasComma && items.length > 0 ? "," : ""}${space}]`,
    })),
    tie("body").map(({ meant, text }) => ({ meant, text: `{${text}}` })),
  ),
  body: fc
    .array(
      fc.tuple(
        fc.constantFrom("a", "b-c.d", '"e f"', "größe"),
        tie("value"),
        gap,
        fc.boolean(),
        fc.constantFrom("", ","),
      ),
      { maxLength: 4 },
    )
    .map((fields) => ({
      meant: { fields: fields.map(([key, { meant }]) => [key.replaceAll('"', ""), meant]) },
      text: fields
        .map(
          ([key, { text }, space, isBlock, comma]) =>
            `${key}${isBlock && text.startsWith("{") ? "" : "="}${space}${text}${comma}${space}`,
        )
        .join(""),
    })),
}));

test("any document is read back, however it is written", async () => {
  await checkProperty("agent/hcl", 1_000, body, ({ text, meant }) => {
    expect(plain(parseHcl(text))).toEqual(meant);
  });
});

test("a fault after any document has the right line", async () => {
  await checkProperty("agent/hcl", 300, body, ({ text }) => {
    expect(faultOf(() => parseHcl(`${text};`))?.line).toBe(text.split("\n").length);
  });
});

test("a block that is cut off anywhere is refused", async () => {
  await checkProperty("agent/hcl", 500, fc.tuple(body, fc.nat()), ([{ text }, at]) => {
    const whole = `service {${text}}`;
    expect(faultOf(() => parseHcl(whole.slice(0, 1 + (at % (whole.length - 1)))))).not.toBeNull();
  });
});

test("a damaged service is read, or refused with one of its lines (long)", async () => {
  const samples = [
    'name = "web"\nport = 80\nmeta { a = "${b}\\u00e4" }\ncheck { http = "http://a:1/b"\ninterval = "1s" }',
    '{"name":"web",\n"tags":["a"],\n"checks":[{"tcp":"a:1","interval":"1s"},{"ttl":"5s"}]}',
  ];
  await checkProperty(
    "agent/hcl",
    3_000,
    damaged(fc.constantFrom(...samples.map((one) => Buffer.from(one)))),
    (bytes) => {
      const fault = faultOf(() => readService([parseHcl(bytes.toString())], "service", "file"));
      expect(fault?.line ?? 1).toBeLessThanOrEqual(bytes.toString().split(/[\r\n]/).length);
    },
  );
});

test.for<[string, unknown]>([
  ['"${env("A")} $B"', '${env("A")} $B'],
  [String.raw`"\xc3\xa4\101\U0001F600"`, "äA😀"],
  ["0x1F", 31],
  ["010", 8],
  ["-1.5e1", -15],
  ["<<EOF\n  a\nEOF", "  a\n"],
  ['{ b "c" {} }', { fields: [["b", { fields: [["c", { fields: [] }]] }]] }],
])("%j is read as in HCL 1", ([text, meant]) => {
  expect(plain(parseHcl(`a = ${text}`))).toEqual({ fields: [["a", meant]] });
});

test.for([
  ["a = ", "["],
  ["", "a "],
  ['{"a":', "["],
  ['a = "', "${"],
  ["", "/* "],
  ["a = <<A\n", "\n"],
  ["a = ", "1"],
])("a megabyte of %j %j is refused, and exhausts neither the stack nor the time", ([start, part]) =>
  expect(faultOf(() => parseHcl(`${start}${part!.repeat(2 ** 20 / part!.length)}x`))).not.toBeNull(),
);
