import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Config } from "../../src/base/config/options.ts";
import { defaultConfig } from "../../src/base/config/options.ts";
import { Member } from "../../src/member/member.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { waitFor } from "../support/time/wait-for.ts";

/** The only member of its cluster, on ports that the system chooses. */
function configOfOne(): Config {
  const data = mkdtempSync(join(tmpdir(), "rollcall-member-"));
  onTestFinished(() => rmSync(data, { recursive: true, force: true }));
  return {
    ...defaultConfig(),
    id: "n1",
    data,
    listen: { host: "127.0.0.1", port: 0 },
    peerListen: { host: "127.0.0.1", port: 0 },
    members: [{ id: "n1", peerUrl: "http://127.0.0.1:1" }],
    diskReserveBytes: 0,
  };
}

async function start(config: Config): Promise<{ readonly member: Member; readonly clientUrl: string }> {
  const member = await Member.create(config, silentLogger);
  const { clientUrl } = await member.start();
  onTestFinished(() => member.stop());
  await waitFor(async () => (await fetch(`${clientUrl}/readyz`)).ok, { what: "ready" });
  return { member, clientUrl };
}

test("a member that was stopped has what it acknowledged when it is created and started again", async () => {
  const config = configOfOne();
  const first = await start(config);
  const registered = await fetch(`${first.clientUrl}/v1/services/web/instances/a1`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: '{"host":"127.0.0.1","port":3000,"ttlMs":600000}',
  });
  expect(registered.status).toBe(201);
  await first.member.stop();
  await first.member.ended;

  const second = await start(config);
  const found = await fetch(`${second.clientUrl}/v1/services/web/instances`);
  expect(await found.json()).toMatchObject({ revision: 1, instances: [{ id: "a1", port: 3000 }] });
});

test("a member whose port is taken refuses to start, and leaves its data folder free", async () => {
  const taken = await start(configOfOne());
  const port = Number(new URL(taken.clientUrl).port);
  const config = configOfOne();
  const refused = await Member.create({ ...config, listen: { host: "127.0.0.1", port } }, silentLogger);
  await expect(refused.start()).rejects.toThrow(
    `--listen 127.0.0.1:${port} cannot be used: another process uses this port`,
  );
  await start(config);
});

test("a member can be stopped before it has found its cluster", async () => {
  const config = configOfOne();
  const members = [...config.members, { id: "n2", peerUrl: "http://127.0.0.1:1" }];
  const member = await Member.create({ ...config, members }, silentLogger);
  const { clientUrl } = await member.start();
  const readiness = await fetch(`${clientUrl}/readyz`);
  expect(readiness.status).toBe(503);
  await member.stop();
  await member.ended;
});
