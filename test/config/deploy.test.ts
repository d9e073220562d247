import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { optionNames, variableOf } from "../../src/base/config/options.ts";
import { readConfig } from "../../src/base/config/read-config.ts";
import { needs } from "../support/needs.ts";

function read(file: string): string {
  return readFileSync(new URL(`../../scripts/deploy/${file}`, import.meta.url), "utf8");
}

test.each([
  "compose.yml",
  "kubernetes.yaml",
  "chart/templates/rollcall.yaml",
  "../docker/Dockerfile",
  "../../docker-compose.yml",
])("%s sets variables that there are", (file) => {
  const known = new Set([...optionNames.map(variableOf), "ROLLCALL_SERVER", "ROLLCALL_CA_FILE"]);
  const used = read(file).match(/\bROLLCALL_\w+/g) ?? [];
  expect(used.length).toBeGreaterThan(7);
  expect(used.filter((name) => !known.has(name))).toEqual([]);
});

test("kubernetes.yaml sets what the chart sets", () => {
  const variables = (file: string): unknown => read(file).match(/\bROLLCALL_\w+, value: .*/g);
  expect(variables("kubernetes.yaml")).toEqual(variables("chart/templates/rollcall.yaml"));
});

test("a member takes rollcall.json as it is", () => {
  const file = { path: "rollcall.json", text: read("rollcall.json") };
  expect(readConfig({ flags: {}, env: {}, file }).insecure).toBe("no");
});

test("the commands in the manual make every certificate, key and token that it and compose.yml name", (context) => {
  needs(context, "openssl");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-deploy-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const readme = read("../../src/manual/security.md") + read("../../src/manual/deployment.md");
  const commands = readme.match(/^\.\/scripts\/rollcall certificates .*/gm) ?? [];
  expect(commands).toHaveLength(2);
  const root = fileURLToPath(new URL("../..", import.meta.url));
  for (const command of commands) {
    const here = command.replace("./", root).replace("scripts/deploy/certificates", "certificates");
    execFileSync("bash", ["-c", here], { cwd: folder, stdio: "pipe" });
  }
  const named =
    `${readme}${read("compose.yml")}`.match(/\bcertificates\/[\w.]+\.(?:crt|key|json|token)\b/g) ?? [];
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((file) => !existsSync(join(folder, file)))).toEqual([]);
});
