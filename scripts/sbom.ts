// Prints the software bill of materials (SBOM) as CycloneDX: all that `dependencies` brings in, as the lock file has it.
// An archive also contains Node, and gives its version as the argument.

import { execFileSync } from "node:child_process";
import manifest from "../package.json" with { type: "json" };

interface Component {
  readonly "bom-ref": string;
  readonly scope?: string;
  readonly properties?: readonly { readonly name: string }[];
}

interface Sbom {
  readonly metadata: { readonly component: Component };
  readonly components: readonly Component[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/** `npm sbom --omit` cannot do this: it also drops a library that a tool for development shares with us. */
function runsInProduction({ scope, properties = [] }: Component): boolean {
  return scope === "required" && !properties.some(({ name }) => name === "cdx:npm:package:development");
}

const args = ["sbom", "--sbom-format=cyclonedx", "--sbom-type=application", "--package-lock-only"];
const all = JSON.parse(
  execFileSync("npm", [...args, "--include=dev", "--global=false"], {
    cwd: new URL("..", import.meta.url),
    encoding: "utf8",
    maxBuffer: Infinity,
  }),
) as Sbom;

const node = process.argv.slice(2).map((version) => ({
  "bom-ref": `node@${version}`,
  type: "application",
  name: "node",
  version,
  purl: `pkg:generic/node@${version}`,
  cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
  licenses: [{ license: { id: "MIT" } }],
}));
// npm names it after the folder of the checkout.
const component = { ...all.metadata.component, name: manifest.name };
const components = [...all.components.filter(runsInProduction), ...node];
const kept = new Set([component, ...components].map((each) => each["bom-ref"]));
const dependencies = all.dependencies
  .filter(({ ref }) => kept.has(ref))
  .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((other) => kept.has(other)) }));

console.log(
  JSON.stringify({ ...all, metadata: { ...all.metadata, component }, components, dependencies }, null, 2),
);
