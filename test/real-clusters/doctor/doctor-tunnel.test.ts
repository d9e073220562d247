// `doctor` through `kubectl port-forward`: one member is reached, and the advertised names do not resolve.

import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";

async function startPods(size: number): Promise<TestCluster> {
  const cluster = await TestCluster.prepare({ size, flags: steadyLeader });
  for (const member of cluster.members) {
    member.settings = { ...member.settings, environment: { KUBERNETES_SERVICE_HOST: "127.0.0.1" } };
    // The label is too long for DNS, so no name server is asked.
    member.start({ advertise: `http://${member.id}.${"x".repeat(64)}.invalid:7401` });
  }
  await cluster.ready();
  return cluster;
}

/** Each connection takes `delayMs` to reach the member. */
async function doctorThroughTunnel({ clientUrl }: MemberProcess, delayMs = 0) {
  const tunnel = createServer((socket) => {
    const forward = (): unknown =>
      pipeline(socket, connect(Number(new URL(clientUrl).port), "127.0.0.1"), socket, () => {});
    const timer = setTimeout(forward, delayMs);
    socket.on("error", () => {}).on("close", () => clearTimeout(timer));
  });
  await once(tunnel.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void tunnel.close());
  const url = `http://127.0.0.1:${(tunnel.address() as AddressInfo).port}`;
  return { url, doctor: (...flags: string[]) => rollcall(["doctor", "--server", url, ...flags]) };
}

test("through a tunnel, doctor tells a healthy pod from one that is down and from one with a new volume", async () => {
  const cluster = await startPods(3);
  const [asked, lost] = cluster.others(await cluster.leader()) as [MemberProcess, MemberProcess];
  const { url, doctor } = await doctorThroughTunnel(asked);
  let said = "";
  const says = async (): Promise<string> => (said = (await doctor()).stdout);
  const healthy = {
    status: 0,
    stdout: expect.stringMatching(/Found no problem\.\n\nAsked through.*: n\d, n\d\./),
  };
  await expect.poll(() => doctor()).toMatchObject(healthy);

  await lost.kill();
  await expect.poll(says).toContain(`${lost.id} is down or cut off`);
  expect(said).toContain("kubectl describe pod");
  expect(said).toContain(`Manual: ${url}/`);
  expect(said).not.toContain("systemctl");

  lost.wipe();
  lost.start();
  await expect.poll(says).toContain(`${lost.id} runs with a new data folder`);
  expect(said).toContain(`members replace ${lost.id}`);
  expect(said).not.toContain("is down");
  expect((await doctor()).status).toBe(1);

  expect(await rollcall(["members", "replace", lost.id, "--server", url])).toMatchObject({ status: 0 });
  await expect.poll(() => doctor()).toMatchObject(healthy);

  // Only `lost` itself can know this, and only if it looks now.
  const canStop = () => rollcall(["check", "can-stop", asked.id, "--server", url]);
  await expect.poll(canStop).toMatchObject({ status: 0, stdout: expect.not.stringContaining("Not asked") });
  rmSync(join(lost.settings.dataFolder, "watermark"));
  expect(await canStop()).toMatchObject({ status: 1 });
  expect(await says()).toContain(`${lost.id} is not ready`);
});

test("doctor waits for a slow tunnel for as long as --timeout says", async () => {
  const { doctor } = await doctorThroughTunnel((await startPods(1)).member("n1"), 4_200);
  // cli/requests/api.test.ts has the timeout that runs out, on a fake clock.
  expect((await doctor("--timeout", "30s")).stdout).toContain("Looked at 1 member");
});
