/** The options table as text, for the command line and for options.md. */

import { gatewayOptions } from "./gateways.ts";
import { flagOf, optionNames, options, variableOf, type OptionName } from "./options.ts";

const groups: Readonly<Record<string, (name: OptionName) => boolean>> = {
  "Protocols of other registries": (name) => name in gatewayOptions,
  Backups: (name) => name.startsWith("backup"),
  TLS: (name) => /tls/i.test(name),
  Times: (name) => name.endsWith("Ms"),
  "Limits and sizes": (name) => /(?:Bytes|Max|Entries)$/.test(name),
  Logs: (name) => name.startsWith("log"),
  "The cluster": (name) => /^(?:members|join|peerSecretFile|authTokensFile|joinTokenFile)$/.test(name),
  "This member": () => true,
};

/** The heading under which help and options.md show an option. */
export function groupOf(name: OptionName): string {
  return Object.entries(groups).find(([, has]) => has(name))?.[0] ?? "";
}

/** The page options.md. */
export function optionsAsMarkdown(): string {
  const titles = new Set(optionNames.map(groupOf));
  const sections = [...titles].map((title) => {
    const rows = optionNames.filter((name) => groupOf(name) === title).map(rowOf);
    return `## ${title}\n\n| Flag | Variable | Default; limits | What it does |\n|---|---|---|---|\n${rows.join("\n")}`;
  });
  return [introduction, ...sections].join("\n\n");
}

const introduction = `# Options

\`rollcall serve\` takes options as flags, from the environment, and from a JSON file: \`--election-ms 2000\`,
\`ROLLCALL_ELECTION_MS=2000\`, or \`{"electionMs": 2000}\` in the file that \`--config\` or \`ROLLCALL_CONFIG\` names. A flag
wins over the environment, and the environment over the file. The file may have comments, and lists where a flag has
commas. \`rollcall options --markdown\` prints this page.`;

function rowOf(name: OptionName): string {
  const { shownDefault, limits, help } = options[name];
  const given = [shownDefault === "" ? "" : `\`${shownDefault}\``, limits].filter((part) => part !== "");
  const cells = [`\`--${flagOf(name)}\``, `\`${variableOf(name)}\``, given.join("; "), withFlagsAsCode(help)];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

function withFlagsAsCode(help: string): string {
  return help.replaceAll(/`[^`]*`|(?<![\w-])(--[a-z][a-z-]*)/g, (code, flag) =>
    flag === undefined ? code : `\`${flag}\``,
  );
}

/** One option, as `--help` and `rollcall options` show it. */
export function optionInWords(name: OptionName): string {
  const { shownDefault, limits, help } = options[name];
  const facts = [
    ...(shownDefault === "" ? [] : [`default ${shownDefault}`]),
    ...(limits === "" ? [] : [limits]),
    variableOf(name),
  ];
  return `${help} (${facts.join("; ")})`;
}
