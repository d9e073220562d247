/**
 * The documentation page: the guide, and /openapi.json as HTML. It has no script and loads nothing from
 * elsewhere, so it works without the internet. Its content security policy allows only its own style sheet.
 */

import { escapeHtml } from "../../common/escape-html.ts";
import { callsOf, type DocumentedCall } from "./calls.ts";
import { guide } from "./guide.ts";

export const pageHeaders: Readonly<Record<string, string>> = {
  "Content-Security-Policy":
    "default-src 'none'; style-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "no-referrer",
};

export function docsPage(document: object): string {
  const calls = callsOf(document);
  const groups = [...new Set(calls.map(({ group }) => group))];
  const parts = groups.map((group) => {
    const ofGroup = calls.filter((call) => call.group === group);
    return `<h2 id="${escapeHtml(group)}">${escapeHtml(group)}</h2>${ofGroup.map(section).join("")}`;
  });
  const contents = calls.map(
    ({ id, method, path, brief }) =>
      `<li><a href="#${id}"><b>${method}</b> ${escapeHtml(path)}</a> <span>${withCode(brief)}</span></li>`,
  );
  return (
    '<!doctype html><html lang="en"><head><meta charset="utf-8"><title>Rollcall: the HTTP API</title>' +
    '<meta name="viewport" content="width=device-width"><link rel="stylesheet" href="./docs/style.css"></head><body>' +
    `<h1>Rollcall: the HTTP API</h1><p>${beginning}</p>` +
    '<p>For programs: <a href="./openapi.json">/openapi.json</a>, with the schemas of all bodies.</p>' +
    `<nav><ul>${contents.join("")}</ul></nav>${guideParts().join("")}${parts.join("")}</body></html>`
  );
}

const beginning =
  'To begin, <a href="#registerInstance">register</a> an instance, <a href="#renewInstance">renew</a> it before its ' +
  'lease ends, <a href="#discoverInstances">find</a> the instances of a service, and <a href="#watchServices">watch</a> it.';

function guideParts(): string[] {
  return guide.map(
    ({ title, points }) =>
      `<h2>${escapeHtml(title)}</h2><ul>${points.map((point) => `<li>${withCode(point)}</li>`).join("")}</ul>`,
  );
}

function section(call: DocumentedCall): string {
  return (
    `<section id="${call.id}"><h3><b>${call.method}</b> ${escapeHtml(call.path)}</h3><p>${withCode(call.summary)}</p>` +
    `<p class="policy">${withCode(call.access)}</p>` +
    table(["Parameter", "In", "Meaning"], call.parameters) +
    table(["Field of the body", "Meaning"], call.fields) +
    `<pre class="call">${escapeHtml(call.command)}</pre>` +
    (call.output === "" ? "" : `<pre>${escapeHtml(call.output)}</pre>`) +
    table(["Status", "Meaning"], call.responses) +
    "</section>"
  );
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const cells = (tag: string, row: readonly string[]): string =>
    `<tr>${row.map((cell) => `<${tag}>${withCode(cell)}</${tag}>`).join("")}</tr>`;
  return `<table>${cells("th", head)}${rows.map((row) => cells("td", row)).join("")}</table>`;
}

/** Text between backticks is code. */
function withCode(text: string): string {
  return escapeHtml(text).replaceAll(/`([^`]+)`/g, "<code>$1</code>");
}

export const pageStyle = `:root { color-scheme: light dark; }
body { font: 16px/1.5 system-ui, sans-serif; max-width: 60rem; margin: 2rem auto; padding: 0 1rem; }
code, pre, h3, nav { font-family: ui-monospace, monospace; font-size: 0.875rem; }
h3 { font-weight: normal; font-size: 1rem; margin-bottom: 0; }
nav { overflow-wrap: anywhere; }
nav ul { list-style: none; padding: 0; }
nav li { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 28rem), 1fr)); gap: 0 1rem; padding: 0.125rem 0; }
nav span { font-family: system-ui, sans-serif; }
section { border-top: 1px solid #8886; padding-bottom: 1rem; }
pre { background: #8882; padding: 0.75rem; overflow-x: auto; }
pre.call { border-left: 3px solid #48f; }
table { border-collapse: collapse; width: 100%; font-size: 0.875rem; }
th, td { text-align: left; vertical-align: top; padding: 0.25rem 1rem 0.25rem 0; border-bottom: 1px solid #8883; }
.policy { color: #888; font-size: 0.875rem; }
`;
