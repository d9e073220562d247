// src/manual/http-api.md has the guide and every call of the API. It is made here:
// npm run unit -- api-page --update

import { expect, test } from "vitest";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { callsOf, type DocumentedCall } from "../../../src/protocols/native/docs/calls.ts";
import { guide } from "../../../src/protocols/native/docs/guide.ts";
import { openApiDocument } from "../../../src/protocols/native/docs/openapi.ts";
import { finish } from "../../../src/base/lib/steps.ts";
import { readParameters, writeParameters } from "../../../src/serving/listeners/http/parameters.ts";

/** The guide explains them. */
const general = new Set([...Object.keys(readParameters), ...Object.keys(writeParameters), "Idempotency-Key"]);

test("src/manual/http-api.md is what the endpoints and the guide say", async () => {
  const calls = callsOf(finish(openApiDocument(storeEndpoints))).filter(
    ({ path }) => !/^\/(?:console|docs\/)/.test(path),
  );
  const page = [
    introduction,
    table(
      ["Step", "Call"],
      Object.entries(basicCalls).map(([id, step]) => [step, linkTo(calls.find((call) => call.id === id)!)]),
    ),
    usage,
    ...guide.map(({ title, points }) => `## ${title}\n\n${points.map((point) => `- ${point}`).join("\n")}`),
    "## All calls",
    table(
      ["Call", "What it does"],
      calls.map((call) => [linkTo(call), call.brief]),
    ),
    ...calls.map((call) => section(call, calls)),
  ];
  await expect(`${page.join("\n\n")}\n`).toMatchFileSnapshot("../../../src/manual/http-api.md");
});

const introduction = `# The HTTP API

Most programs need only these four calls. The others are under [All calls](#all-calls).`;

const basicCalls = {
  registerInstance: "Register an instance",
  renewInstance: "Renew it before its lease ends",
  discoverInstances: "Discover the instances of a service",
  watchServices: "Watch for changes",
};

const usage = `To try the examples, start a cluster with \`rollcall dev\`, and register \`web-1\` with the first one. Where they say 42, put
the \`revision\` that it got.

Every member also serves this page at \`/docs\`, with the statuses of each call. From its \`/openapi.json\`, OpenAPI Generator
makes clients for Java, Go and Python with its default settings. They accept fields that a later release adds. Their limits:

- They wait for the end of a response, so they cannot follow a watch or keep a presence. Use a
  [blocking query](#waiting-for-changes) and renewals instead.
- The Java and Python clients refuse an unknown value of an enumeration, such as a new error code in the results of a batch.
  Generate them again when you upgrade Rollcall.
- In Java, \`tags\` of an override and \`trafficSplit\` of the settings begin empty, and sending them empty clears them. Set them
  to \`null\` to leave them out.`;

function section(call: DocumentedCall, all: readonly DocumentedCall[]): string {
  const isGeneral = ([name = ""]: readonly string[]): boolean => general.has(name);
  return [
    `### ${titleOf(call)}`,
    `${call.summary} ${call.access}`,
    table(
      ["Parameter", "Meaning"],
      call.parameters
        .filter((row) => row[1] !== "path" && !isGeneral(row))
        .map(([name, , meaning = ""]) => [`\`${name}\``, meaning]),
    ),
    table(
      ["Body field", "Meaning"],
      call.fields.map(([name, meaning = ""]) => [`\`${name}\``, meaning]),
    ),
    `\`\`\`sh\n${call.command}\n\`\`\``,
    answerOf(call, all),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

/** Long responses are on the page once. */
function answerOf(call: DocumentedCall, all: readonly DocumentedCall[]): string {
  const { output } = call;
  if (output === "") return "";
  const first = all.find((call) => call.output === output);
  const isShown = first !== undefined && first !== call && output.length > 200;
  if (isShown) return `The response is like that of ${linkTo(first)}.`;
  return `\`\`\`${output.startsWith("{") ? "json" : "text"}\n${output}\n\`\`\``;
}

const titleOf = ({ method, path }: DocumentedCall): string => `${method} ${path}`;

const linkTo = (call: DocumentedCall): string => `[\`${titleOf(call)}\`](#${anchorOf(call)})`;

/** As GitHub makes it from the heading. */
function anchorOf(call: DocumentedCall): string {
  return titleOf(call)
    .toLowerCase()
    .replaceAll(/[^\w -]/g, "")
    .replaceAll(" ", "-");
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}
