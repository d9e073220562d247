import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { optionNames, variableOf } from "../../../src/base/config/options.ts";
import { readConfig } from "../../../src/base/config/read-config.ts";
import { needs } from "../../support/needs.ts";

function read(file: string): string {
  return readFileSync(new URL(`../../../scripts/deploy/${file}`, import.meta.url), "utf8");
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

test("kubernetes.yaml sets what the chart sets, apart from the optional DNS and backups", () => {
  const variables = (file: string): string[] => read(file).match(/\bROLLCALL_\w+, value: .*/g) ?? [];
  expect(variables("chart/templates/rollcall.yaml")).toEqual([
    ...variables("kubernetes.yaml"),
    expect.stringMatching(/^ROLLCALL_DNS_READS, value: {{ required/),
    "ROLLCALL_BACKUP_DIR, value: /backups }",
  ]);
});

test("compose.yml has no default for what DNS shows, and the manual sets it before the first start", () => {
  expect(read("compose.yml")).toContain("ROLLCALL_DNS_READS: ${DNS_READS:?");
  expect(read("../../src/manual/containers.md")).toMatch(/^echo DNS_READS=\S+ >> \.env$[^]*^```sh start$/m);
});

test("a member takes rollcall.json as it is", () => {
  const file = { path: "rollcall.json", text: read("rollcall.json") };
  expect(readConfig({ flags: {}, env: {}, file }).insecure).toBe("no");
});

test("the manual's commands make the files that Kubernetes and compose.yml read, and no others for the containers (long)", (context) => {
  needs(context, "openssl");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-deploy-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const manual = ["containers", "frameworks", "kubernetes"]
    .map((page) => read(`../../src/manual/${page}.md`))
    .join("");
  const commands = manual.match(/^(?:rollcall certificates|install|mv|ln) .*/gm) ?? [];
  const env = {
    PATH: `${fileURLToPath(new URL("../../../scripts", import.meta.url))}:${process.env["PATH"]}`,
  };
  execFileSync("bash", ["-e", "-c", commands.join("\n")], { cwd: folder, env, stdio: "pipe" });
  const named = manual.match(/\bcertificates\/\w+\.(?:crt|key|json|token)\b/g) ?? [];
  expect(named.length).toBeGreaterThan(10);
  // A stored token needs running members. The manual writes it to its file with a redirection.
  const isMade = (file: string): boolean => existsSync(join(folder, file)) || manual.includes(`> ${file}`);
  expect(named.filter((file) => !isMade(file))).toEqual([]);
  const certificate = new X509Certificate(readFileSync(join(folder, "certificates/rollcall.crt")));
  const hosts = ["rollcall", "rollcall-4.rollcall-members"].flatMap((name) =>
    [".default", ".default.svc", ".default.svc.cluster.local"].map((domain) => name + domain),
  );
  for (const host of ["localhost", "rollcall", ...hosts])
    expect(certificate.checkHost(host), host).toBeDefined();
  const mounted = new Set(read("compose.yml").match(/(?<=\/etc\/rollcall\/)\w+\.(?:crt|key|json)/g));
  expect(new Set(readdirSync(join(folder, "certificates/members")))).toEqual(mounted);
});

test.each(["compose.yml", "../../docker-compose.yml"])("%s rotates the logs of its members", (file) => {
  expect(/^x-member:[^]*?\n\n/m.exec(read(file))?.[0]).toContain("logging: { driver: local }");
});
