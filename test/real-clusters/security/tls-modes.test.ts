import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, test } from "vitest";
import { untilUpgraded } from "../../release/members.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";

const host = "127.0.0.1";

test("--tls-mode and --trusted-proxies reach every port of a member", async () => {
  const certificates = certificatesFor("n1");
  const first = await freePortRun([0, 1, 2, 3, 1_003]);
  const ports = { consul: first, etcd: first + 1, xds: first + 2, nacos: first + 3 };
  const cluster = await TestCluster.start({
    size: 1,
    flags: {
      ...Object.fromEntries(
        Object.entries(ports).map(([name, port]) => [`${name}-listen`, `${host}:${port}`]),
      ),
      "tls-cert-file": certificates.file("n1.crt"),
      "tls-key-file": certificates.file("n1.key"),
      "tls-mode": "consul=plain,both,xds=tls",
      "trusted-proxies": `${host}/32`,
    },
  });
  const accepts = async (port: number, hasTls: boolean): Promise<boolean> => {
    const plain = connect(port, host);
    await new Promise((resolve) => plain.write("PROXY TCP4 10.0.0.7 10.0.0.1 50000 7401\r\n", resolve));
    const socket = hasTls ? connectTls({ socket: plain, host, ca: certificates.of("n1").ca }) : plain;
    socket.write("GET /nothing HTTP/1.0\r\n\r\n");
    const [response] = await once(socket, "data").catch(() => [""]);
    socket.destroy();
    return String(response).startsWith("HTTP/1.1 404");
  };
  const native = Number(new URL(cluster.member("n1").clientUrl).port);
  const seen: Record<string, unknown> = {};
  for (const [name, port] of Object.entries({ ...ports, native, nacosGrpc: ports.nacos + 1_000 }))
    seen[name] = { plain: await accepts(port, false), tls: await accepts(port, true) };
  const both = { plain: true, tls: true };
  expect(seen).toEqual({
    consul: { plain: true, tls: false },
    xds: { plain: false, tls: true },
    etcd: both,
    nacos: both,
    nacosGrpc: both,
    native: both,
  });
});

test("the audit trail and its log line have the address that a trusted proxy names", async () => {
  const cluster = await TestCluster.start({ size: 1, flags: { "trusted-proxies": `${host}/32` } });
  const member = cluster.member("n1");
  await untilUpgraded(cluster);
  const socket = connect(Number(new URL(member.clientUrl).port), host);
  const body = '{"instances":1}';
  socket.write("PROXY TCP4 10.0.0.7 10.0.0.1 50000 7401\r\n");
  socket.write(
    `PUT /v1/quotas/namespace/blue HTTP/1.0\r\nHost: ${host}\r\nContent-Type: application/json\r\n`,
  );
  socket.write(`Content-Length: ${body.length}\r\n\r\n${body}`);
  const [response] = await once(socket, "data");
  socket.destroy();
  expect(String(response)).toContain("HTTP/1.1 200");
  expect((await cluster.request(member, "GET", "/v1/audit")).body).toMatchObject({
    entries: [{ action: "quota.set", address: "10.0.0.7" }],
  });
  await expect
    .poll(() => member.log)
    .toMatch(/quota\.set.*namespace:blue.*detail.*by.*protocol.*10\.0\.0\.7.*sequence/);
});
