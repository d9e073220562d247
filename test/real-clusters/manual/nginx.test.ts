// The manual's lines for nginx, with real nginx.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const page = readFileSync(new URL("../../../src/manual/load-balancers.md", import.meta.url), "utf8");
const lines = /```nginx\n(.*?)```/s.exec(page)![1]!;
const getCluster = TestCluster.forFile({ size: 1, flags: { "trusted-proxies": "127.0.0.1/32" } });

async function startNginx(context: TestContext, settings: string): Promise<string> {
  needs(context, "nginx");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-nginx-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const address = `127.0.0.1:${await freePortRun([0])}`;
  const here = settings
    .replaceAll(/10\.0\.0\.\d:7401/g, new URL(getCluster().member("n1").clientUrl).host)
    .replace("listen 7401", `listen ${address}`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path ${kind};`,
  );
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(" ")} ${here} }`,
  );
  new ShellProcess(`nginx -p ${folder} -c nginx.conf -e stderr`);
  await waitFor(() => fetch(`http://${address}/readyz`), { what: "nginx listens" });
  return `http://${address}`;
}

test("a client cannot claim another address, as it can with the defaults of nginx", async (context) => {
  const addressesSeen = async (settings: string, service: string): Promise<readonly string[]> => {
    const url = `${await startNginx(context, settings)}/v1/services/${service}`;
    await fetch(`${url}/instances`, { headers: { "x-forwarded-for": "192.0.2.7" } });
    const { clients } = (await (await fetch(`${url}/consumers`)).json()) as {
      clients: { address: string }[];
    };
    return clients.map(({ address }) => address);
  };
  expect(await addressesSeen(lines, "a")).toEqual(["127.0.0.1"]);
  expect(await addressesSeen(lines.replace(/.*X-Forwarded-For.*/, ""), "b")).toEqual(["192.0.2.7"]);
});

test.for(["/", "/registry/"])(
  "watches, large values and a browser's writes pass at %s",
  async (path, context) => {
    const origin = await startNginx(context, lines.replace("location / ", `location ${path} `));
    const put = async (target: string, body: object): Promise<number> => {
      const headers = { "content-type": "application/json", origin };
      return (await fetch(origin + path + target, { method: "PUT", headers, body: JSON.stringify(body) }))
        .status;
    };
    expect(await put("v1/keys/etcd/value?key=large", { value: "x".repeat(1_200_000) })).toBe(200);
    const watch = await fetch(`${origin}${path}v1/watch`, { headers: { accept: "application/x-ndjson" } });
    expect(await put(`v1/services/web/instances/a${path.length}`, { host: "127.0.0.1", port: 80 })).toBe(201);
    let events = "";
    for await (const part of watch.body!.pipeThrough(new TextDecoderStream()))
      if ((events += part).includes('"put"')) break;
    expect(events).toContain(`"a${path.length}"`);
  },
);
