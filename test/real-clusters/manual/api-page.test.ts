// Runs every example of src/manual/http-api.md against a cluster, and compares what it prints with the page.

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { platform } from "../../../src/base/config/platform.ts";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";
import { NacosClient } from "../../support/clients/nacos-client.ts";
import { needs } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";

interface Example {
  /** The heading, such as `GET /v1/cluster`. */
  readonly call: string;
  readonly command: string;
  readonly output: string;
}

const page = readFileSync(new URL("../../../src/manual/http-api.md", import.meta.url), "utf8");
const sections = [...page.matchAll(/^### (.*?)\n(.*?)(?=^### |$(?![^]))/gms)];
const examples = sections.map(([, call = "", text = ""]): Example => {
  const [, command = ""] = /^```sh\n(.*?)\n```$/ms.exec(text) ?? [];
  // A long answer is shown where it comes first.
  const [, first = call] = /^The response is like that of \[`(.*?)`\]/m.exec(text) ?? [];
  const shown = sections.find(([, other]) => other === first)?.[2] ?? "";
  const [, output = ""] = /^```(?:json|text)\n(.*?)\n```$/ms.exec(shown) ?? [];
  return { call, command, output };
});

const one = "/v1/services/{service}/instances/{id}";
/** What is done before an example, after `web-1` was registered. */
const before: Readonly<Record<string, string>> = {
  [`DELETE ${one}/override`]: `PUT ${one}/override`,
  [`GET ${one}/drain`]: `POST ${one}/drain`,
  [`DELETE ${one}/drain`]: `POST ${one}/drain`,
  "POST /v1/tokens/{name}/rotate": "POST /v1/tokens",
  "GET /v1/logins": "POST /v1/login",
  "GET /v1/anonymous": "PUT /v1/anonymous",
  "GET /v1/quotas": "PUT /v1/quotas/{scope}/{name}",
  "GET /v1/services/{service}/consumers": "GET /v1/services/{service}/instances",
  "DELETE /v1/services/{service}": `DELETE ${one}`,
  "POST /v1/keys/{store}/delete": "PUT /v1/keys/{store}/value",
  "GET /v1/keys/{store}": "PUT /v1/keys/{store}/value",
  "GET /v1/keys/{store}/export": "PUT /v1/keys/{store}/value",
  "GET /v1/configurations": "PUT /v1/configurations/{group}/{dataId}",
  "GET /v1/configurations/{group}/{dataId}/listeners": "PUT /v1/configurations/{group}/{dataId}",
  "POST /v1/configurations/{group}/{dataId}/restore": "DELETE /v1/configurations/{group}/{dataId}",
};

test("every example in http-api.md prints what the page shows", async (context) => {
  needs(context, "curl");
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const nacosPort = await freePortRun([0, grpcPortOffset]);
  for (const member of cluster.members)
    member.start(member.id === "n2" ? { "nacos-listen": `127.0.0.1:${nacosPort}` } : {});
  await cluster.ready();
  // Only a leader measures how long a commit takes.
  const leader = cluster.member(await cluster.leader());
  const n4 = await cluster.add("n4", {});
  const peerUrl = (member = n4): string => `http://127.0.0.1:${member.settings.peerPort}`;
  n4.start({ members: `${leader.id}=${peerUrl(leader)},n4=${peerUrl(n4)}` });

  await waitFor(() => n4.log.includes("not a member of the cluster"), { what: "n4 waits to be added" });

  const issuer = await TestIssuer.start({ consoleUrls: ["http://127.0.0.1:7401/"] });
  const secured = await securedMember(issuer);
  const jwt = await issuer.jwt({ sub: "4711", email: "on-call@example.com" });
  let loginSecret = "";

  let revision = 0;
  const runHere = async (call: string): Promise<string> => {
    const command = examples.find((example) => example.call === call)?.command ?? "false";
    const here = command
      .replaceAll(
        /(?<!")http:\/\/127\.0\.0\.1:7401/g,
        (/\/v1\/(?:tokens|log|sign-in)/.test(call) ? secured : leader).clientUrl,
      )
      .replaceAll("http://127.0.0.1:7404", n4.clientUrl)
      .replaceAll("http://127.0.0.1:7504", peerUrl(n4))
      // The page registers at revision 42, and a watch resumes after 41.
      .replaceAll(/\b4[12]\b/g, (shown) => String(revision - 42 + Number(shown)))
      .replace('"JWT"', `"${jwt}"`)
      .replace("rollcall_login_SECRET", loginSecret);
    const printed = await run(here, cluster.folder);
    if (call === `PUT ${one}`) revision = (JSON.parse(printed) as { readonly revision: number }).revision;
    loginSecret = /rollcall_login_[\w-]+/.exec(printed)?.[0] ?? loginSecret;
    // Whether a member names a platform depends on the machine that runs this test.
    return printed
      .replace(new RegExp(`"platform": ?"${platform}",`), "")
      .replace(/(?<="token":")[\w-]{32}/, "THE-SECRET")
      .replace(/rollcall_login_[\w-]+/, "rollcall_login_SECRET")
      .replace(
        new RegExp(`${issuer.url}/auth[^"]+`),
        "https://login.example.com/auth?client_id=rollcall&state=STATE",
      )
      .replaceAll(
        /"(state|nonce|verifier)":"[\w-]{43}"/g,
        (_, name: string) => `"${name}":"${name.toUpperCase()}"`,
      );
  };

  await runHere(`PUT ${one}`);
  const isMeasured = async (): Promise<boolean> => {
    const answers = [await runHere("GET /v1/cluster"), await runHere("GET /v1/activity")].join();
    return !/"(?:eventLoopLagMs|peerTls)":null/.test(answers) && /"commitMs":\d/.test(answers);
  };
  await waitFor(isMeasured, { what: "the members have measured what the page shows" });

  const wrong: { readonly call: string; readonly printed: string }[] = [];
  for (const { call, output } of examples) {
    if (revision > 0) await runHere(`DELETE ${one}`);
    if (call !== `PUT ${one}`) await runHere(`PUT ${one}`);
    if (before[call] !== undefined) await runHere(before[call]);
    if (call.endsWith("/listeners")) await listenAt(nacosPort);
    const printed = await waitFor(
      async () => {
        const answer = await runHere(call);
        if (!call.endsWith("/promote")) return answer;
        // A learner cannot be promoted before it has caught up.
        if (answer.includes(`"conflict"`)) return null;
        // Until the new voter's connections are confirmed, no other voter can stop. The page shows a settled cluster.
        const isUnconfirmed = answer.includes(`"cause":"unknown"`);
        return isUnconfirmed ? answer.replaceAll(`"canStop":false`, `"canStop":true`) : answer;
      },
      { what: call },
    );
    const isRight = output === "" ? !isFailure.test(printed) : agrees(read(output), read(printed));
    if (!isRight) wrong.push({ call, printed });
  }
  expect(wrong).toEqual([]);
});

async function listenAt(nacosPort: number): Promise<void> {
  const client = new NacosClient(nacosPort + grpcPortOffset);
  client.say("ConnectionSetupRequest", {
    clientVersion: "Nacos-Java-Client:v3.2.1",
    labels: { AppName: "cart" },
  });
  const configListenContexts = [{ dataId: "shop.yaml", md5: hash("md5", "limit: 20") }];
  await client.ask("ConfigBatchListenRequest", { listen: true, configListenContexts });
}

/** Only a cluster that asks for tokens stores any. */
async function securedMember(issuer: TestIssuer): Promise<MemberProcess> {
  const cluster = await TestCluster.prepare({ size: 1 });
  const file = join(cluster.folder, "tokens.json");
  const admin = { name: "admin", sha256: hash("sha256", "THE-ADMIN-SECRET"), rights: ["admin"] };
  writeFileSync(file, JSON.stringify({ tokens: [admin], issuers: [issuer.entry({ name: "company" })] }));
  const member = cluster.member("n1");
  member.start({ "auth-tokens-file": file });
  await waitFor(() => member.log.includes("became leader"), { what: "the member with tokens leads" });
  return member;
}

const isFailure = /^exit status|"type": "\/errors\//;

/** JSON, or the lines of a text. */
function read(output: string): unknown {
  return output.startsWith("{") ? JSON.parse(output) : output.split("\n");
}

/** Whether both have the same fields and texts. Numbers may differ, and lists may have more than the page shows. */
function agrees(shown: unknown, printed: unknown): boolean {
  if (Array.isArray(shown))
    return Array.isArray(printed) && shown.every((item) => printed.some((other) => agrees(item, other)));
  if (typeof shown === "string") return withoutNumbers(shown) === withoutNumbers(String(printed));
  if (typeof shown === "number") return typeof printed === "number";
  if (typeof shown !== "object" || shown === null) return shown === printed;
  const fields = new Map(Object.entries(printed ?? {}));
  const isSame = ([name, value]: readonly [string, unknown]): boolean => agrees(value, fields.get(name));
  return Object.keys(shown).length === fields.size && Object.entries(shown).every(isSame);
}

/** Also without the ids that are drawn at random. */
function withoutNumbers(text: string): string {
  return text.replaceAll(/\b[0-9a-f]{4,}(?:-[0-9a-f]{4,})*\b/g, "#").replaceAll(/\d+/g, "#");
}

/** What a command prints. Of one that stays open, the first line. */
function run(command: string, cwd: string): Promise<string> {
  return new Promise((resolve) => {
    const child = spawn("bash", ["-c", command], {
      cwd,
      detached: true,
      stdio: ["ignore", "pipe", "ignore"],
    });
    const staysOpen = command.includes(" -N");
    let printed = "";
    child.stdout.on("data", (chunk: Buffer) => {
      printed += chunk.toString();
      if (staysOpen && printed.includes("\n")) process.kill(-(child.pid ?? 0));
    });
    child.once("close", (status) => {
      const whole = status === 0 ? printed : `exit status ${status}: ${printed}`;
      resolve(staysOpen ? (printed.split("\n")[0] ?? "") : whole);
    });
  });
}
