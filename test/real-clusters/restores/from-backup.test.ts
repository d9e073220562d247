import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { rollcall } from "../../cli/commands.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { servedBackup } from "../../support/clusters/served-backup.ts";

test("a served backup calls nobody, expires nothing and writes nothing, whatever the variables say", async () => {
  let calls = 0;
  const target = createServer((socket) => {
    calls += 1;
    socket.destroy();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void target.close());
  await once(target, "listening");
  const { port } = target.address() as AddressInfo;
  const cluster = await TestCluster.start({ size: 1 });
  const member = cluster.member("n1");
  const [file, empty] = [join(cluster.folder, "backup"), join(cluster.folder, "empty")];
  const instances = "/v1/services/web/instances";
  const register = (id: string, more: object) =>
    cluster.request(member, "PUT", `${instances}/${id}`, { host: "127.0.0.1", port, ...more });
  await register("probed", { checks: [{ kind: "tcp", intervalMs: 1_000 }] });
  await expect.poll(() => calls).toBeGreaterThan(0);
  await cluster.request(member, "PUT", "/v1/keys/etcd/value?key=large", { value: "x".repeat(400_000) });
  await register("short", { ttlMs: 5_000 });
  // On a busy machine, the command can take longer than the TTL.
  const renewals = setInterval(() => void register("short", { ttlMs: 5_000 }), 1_000);
  const admits = (line: string) => rollcall(...line.split(" "), "-s", member.clientUrl);
  expect(await admits("anonymous set --read keys services --networks 127.0.0.0/8")).toMatchObject({
    status: 0,
  });
  await rollcall("backup", file, "-s", member.clientUrl).finally(() => clearInterval(renewals));
  await cluster.request(member, "DELETE", `${instances}/probed`);

  mkdirSync(empty);
  const variables = [
    `TMPDIR=${empty} ROLLCALL_DATA=${empty} ROLLCALL_BACKUP_DIR=${empty} ROLLCALL_CA_FILE=${empty}/ca.crt`,
    `ROLLCALL_SERVER=http://127.0.0.1:${port} ROLLCALL_JOIN=http://127.0.0.1:${port} ROLLCALL_TOKEN=secret`,
    `ROLLCALL_LISTEN=127.0.0.1:${port} ROLLCALL_CONFIG=${empty}/rollcall.json`,
  ];
  const { url, token, terminal } = await servedBackup(file, variables.join(" "));
  const at = ["-s", url, "--token", token];
  calls = 0;
  // The running member shows when a whole TTL has passed.
  await register("clock", { ttlMs: 5_000 });
  await expect
    .poll(async () => (await cluster.request(member, "GET", `${instances}/clock`)).status)
    .toBe(404);
  await terminal.printed("the state of 20");
  // Neither do the grants in the backup count.
  for (const stranger of ["", "secret"])
    expect(await rollcall("keys", "list", "-s", url, "--token", stranger)).toMatchObject({ status: 7 });
  const exported = join(cluster.folder, "keys.json");
  expect(await rollcall("keys", "export", "etcd", "large", exported, ...at)).toMatchObject({ status: 0 });
  for (const write of [
    `keys import etcd ${exported}`,
    "keys put etcd a 1",
    "deregister web/short",
    "renew web/short",
  ])
    expect(await rollcall(...write.split(" "), ...at)).toMatchObject({
      status: 4,
      noted: expect.stringContaining("read-only"),
    });
  expect((await rollcall("instances", "web", ...at)).printed).toMatch(/^probed\t.*\nshort\t.*\tup\t/m);
  expect((await rollcall("doctor", ...at)).printed).toContain("read-only backup");
  expect((await rollcall("doctor", "-s", member.clientUrl)).printed).not.toContain("read-only backup");
  expect({ calls, files: readdirSync(empty) }).toEqual({ calls: 0, files: [] });
  terminal.signal("SIGINT");
  expect(await terminal.ended()).toBe(0);

  const refusal = (...args: string[]) => rollcall("dev", "--from", file, "--port", String(port - 1), ...args);
  expect(await refusal()).toMatchObject({ status: 1, noted: expect.stringContaining("--port") });
  expect(await refusal("--reset", "--data", empty)).toMatchObject({ status: 2 });
  writeFileSync(file, readFileSync(file).subarray(0, -1));
  expect(await refusal()).toMatchObject({ status: 1, noted: expect.stringContaining("damaged") });
});
