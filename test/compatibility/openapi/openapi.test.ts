// Clients that OpenAPI Generator makes from /openapi.json with its default settings. The programs beside this file use
// them, and all print the same lines.

import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { tokenFlags } from "../clients.ts";

const generatorVersion = "7.27.0";
const java = "java -XX:TieredStopAtLevel=1";
const maven = "mvn --quiet --batch-mode";

/** The commands run in the folder of the generated client, with the program in `program/`. */
const languages = [
  {
    name: "java",
    needs: [],
    build: `${maven} compile dependency:copy-dependencies -DincludeScope=compile`,
    start: `${java} -cp 'target/classes:target/dependency/*' program/Main.java`,
  },
  { name: "go", needs: ["go"], build: "go build -trimpath -o main ./program", start: "./main" },
  {
    name: "python",
    needs: ["python3.15"],
    build: "python3.15 -m venv venv && venv/bin/pip install --quiet --requirement requirements.txt",
    start: "venv/bin/python -m program.main",
  },
];

const instances = "/v1/services/echo/instances";

test.for(languages)("the generated client for $name", async (language, context) => {
  needs(context, "java", "mvn", ...language.needs);
  const cluster = await TestCluster.prepare({ size: 1, flags: steadyLeader });
  const first = cluster.member("n1");
  const [consulPort = 0] = await freePorts(1);
  const tokens = tokenFlags(cluster);
  first.start({ ...tokens, "consul-listen": `127.0.0.1:${consulPort}` });
  await cluster.ready();

  const folder = join(cluster.folder, "client");
  await generate(cluster, language.name, folder);
  await run(folder, language.build);

  /** Returns the incarnation that the program has registered. */
  const useClient = async (member: MemberProcess, url: string, id: string): Promise<number> => {
    await registerHeld(cluster, member);
    const output = await run(folder, `TOKEN=provider ${language.start} ${url} ${id}`);
    const path = `${instances}/${id}`;
    const { incarnation } = (await cluster.request<Json<"singleInstance">>(member, "GET", path)).body
      .instance;
    expect(output.trimEnd().split("\n")).toEqual([
      `registered ${incarnation}`,
      `renewed ${incarnation}`,
      `renewed in a list ${incarnation} not_registered`,
      "batch registered changed renewed removed not_registered",
      `filtered ${id}`,
      "checked heartbeats=false check=http",
      "consul protocol=consul heartbeats=false check=ttl",
      "eureka protocol=eureka",
      expect.stringMatching(/^held suspect=true held=[a-z]+$/),
      "leased",
      "overridden weight=5 declared=1",
      "unleased heartbeats=false",
      `${id} check=tcp`,
    ]);
    await cluster.request(member, "DELETE", path);
    return incarnation;
  };

  await registerEveryKind(cluster, consulPort);
  await useClient(first, first.clientUrl, "x-before");
  await useClient(first, await addFields(first), "x-later");
  const restored = await restore(cluster, tokens);
  expect(await useClient(restored, restored.clientUrl, "x-after")).toBeGreaterThan(2 ** 32);
});

/** Starts a proxy that adds fields to every object of a response, as a later release may. Returns its URL. */
async function addFields(member: MemberProcess): Promise<string> {
  const later = { laterText: "a", laterNull: null, laterObject: { list: [1] } };
  const maps = new Set(["metadata", "trafficSplit"]);
  const extend = (key: string, value: unknown): unknown =>
    typeof value !== "object" || value === null || Array.isArray(value) || maps.has(key)
      ? value
      : { ...value, ...later };

  const proxy = createServer((request, response) => {
    const forward = async (): Promise<void> => {
      const { method = "GET", url = "/", headers } = request;
      const answer = await fetch(member.clientUrl + url, {
        method,
        headers: { authorization: headers.authorization ?? "", "content-type": "application/json" },
        ...(method === "GET" ? {} : { body: JSON.stringify(await json(request)) }),
      });
      const body = JSON.stringify(JSON.parse(await answer.text(), extend));
      response
        .writeHead(answer.status, { "content-type": answer.headers.get("content-type") ?? "" })
        .end(body);
    };
    forward().catch((error: unknown) => response.writeHead(502).end(String(error)));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

/** Returns what the script has printed. */
async function run(folder: string, script: string): Promise<string> {
  const shell = new ShellProcess(`bash -c "cd '${folder}' && ${script}"`);
  expect(await shell.ended(), shell.output).toBe(0);
  return shell.output;
}

async function generate(cluster: TestCluster, language: string, folder: string): Promise<void> {
  const { body } = await cluster.request(cluster.member("n1"), "GET", "/openapi.json");
  writeFileSync(join(cluster.folder, "openapi.json"), JSON.stringify(body));
  const artifact = `org.openapitools:openapi-generator-cli:${generatorVersion}`;
  await run(cluster.folder, `${maven} dependency:copy -Dartifact=${artifact} -DoutputDirectory=.`);
  const generator = `${java} -jar openapi-generator-cli-${generatorVersion}.jar`;
  await run(cluster.folder, `${generator} generate -i openapi.json -g ${language} -o '${folder}'`);
  cpSync(new URL(language, import.meta.url), join(folder, "program"), { recursive: true });
}

/** The instances have the address of the first member, so that their checks reach it. */
async function registerEveryKind(cluster: TestCluster, consulPort: number): Promise<void> {
  const member = cluster.member("n1");
  const send = async (method: string, path: string, body: object): Promise<void> => {
    const answer = await cluster.request(member, method, path, body);
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
  };
  const [host, port] = ["127.0.0.1", Number(new URL(member.clientUrl).port)];
  const leased = { host, port, ttlMs: 3_600_000, metadata: { owner: "another team" } };

  await send("PUT", `${instances}/leased`, leased);
  await send("PUT", `${instances}/unleased`, { host, port, heartbeats: false });
  const checks = [{ kind: "http", path: "/livez" }];
  await send("PUT", `${instances}/checked`, { host, port, heartbeats: false, checks });
  // It has a port of its own, because an override passes to later instances at its address.
  await send("PUT", `${instances}/overridden`, { ...leased, port: 2 });
  await send("PUT", `${instances}/overridden/override`, { weight: 5, reason: "a test", endsInMs: 3_600_000 });
  await send("PUT", `http://127.0.0.1:${consulPort}/v1/agent/service/register`, {
    ID: "consul",
    Name: "echo",
    Address: host,
    Port: port,
    Check: { TTL: "1h", Status: "passing" },
  });
  await send("POST", "/eureka/apps/ECHO", {
    instance: {
      instanceId: "eureka",
      app: "ECHO",
      hostName: host,
      ipAddr: host,
      status: "UP",
      port: { $: port, "@enabled": "true" },
      leaseInfo: { durationInSecs: 3_600 },
    },
  });
  await send("PUT", "/v1/services/echo/settings", {
    protectionMinInstances: 1,
    protectionMaxExpiredPercent: 0,
    protectionHoldMs: 3_600_000,
  });
}

async function registerHeld(cluster: TestCluster, member: MemberProcess): Promise<void> {
  // It has a port of its own, because a registration at the same address would replace it.
  await cluster.request(member, "PUT", `${instances}/held`, { host: "127.0.0.1", port: 1, ttlMs: 1_000 });
  const read = () => cluster.request<Json<"singleInstance">>(member, "GET", `${instances}/held`);
  await waitFor(async () => (await read()).body.instance.held !== undefined, {
    what: "the overdue instance is held",
  });
}

/** Starts a new cluster from a backup, and returns its member. */
async function restore(cluster: TestCluster, flags: Record<string, string>): Promise<MemberProcess> {
  const file = join(cluster.folder, "backup");
  const member = await cluster.add("m1", flags);
  const headers = { authorization: `Bearer ${cluster.token}` };
  const backup = await fetch(`${cluster.member("n1").clientUrl}/v1/cluster/backup`, { headers });
  writeFileSync(file, await backup.bytes());
  const restored = await rollcall(["restore", file, "--data", member.settings.dataFolder, "--id", member.id]);
  expect(restored.status, restored.stderr).toBe(0);
  member.start();
  await waitFor(async () => (await cluster.request(member, "GET", "/readyz")).status === 200, {
    what: "the restored member is ready",
  });
  return member;
}
