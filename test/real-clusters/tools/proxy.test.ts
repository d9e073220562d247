// `rollcall proxy` and `rollcall run --call` as processes, with a real member.

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { startProvider } from "../../support/targets/http-provider.ts";

const command = fileURLToPath(new URL("../../../scripts/rollcall", import.meta.url));

async function startOrders() {
  const cluster = await TestCluster.start({ size: 1 });
  const headers: string[] = [];
  const { port } = await startProvider("a", (_, __, all) => headers.push(JSON.stringify(all)) && 200);
  const server = `--server ${cluster.members[0]!.clientUrl}`;
  const run = (line: string) => rollcall(`${server} ${line}`.split(" "));
  expect(await run(`register orders a --host 127.0.0.1 --port ${port} --ttl 10m`)).toMatchObject({
    status: 0,
  });
  return { cluster, headers, server, run };
}

test("calls outlast the registry and the proxy's own restart, and no instance sees its token", async () => {
  const { cluster, headers, server, run } = await startOrders();
  const port = await freePortRun([0]);
  const call = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}`)).text();
  const start = async (): Promise<ShellProcess> => {
    const flags = `${server} --token its-secret --saved-lists ${join(cluster.folder, "lists")}`;
    const proxy = new ShellProcess(`${command} proxy orders=${port} ${flags}`);
    await proxy.printed(`orders http://127.0.0.1:${port}`);
    return proxy;
  };
  const first = await start();
  expect(await call()).toBe("a");
  expect((await run("drain orders/a")).stdout).toContain("all consumers know");
  expect(await call()).toBe("orders: no instance is listed\n");
  await run("undrain orders/a");
  await expect.poll(call).toBe("a");

  await cluster.members[0]!.kill();
  await first.printed("No member confirms the list of orders");
  expect(await call()).toBe("a");
  first.signal("SIGTERM");
  expect(await first.ended()).toBe(0);
  await start();
  expect(await call()).toBe("a");
  expect(headers.join()).not.toContain("its-secret");
});

test("the port of run --call works until the program has ended, also after SIGTERM", async () => {
  const { server } = await startOrders();
  const ask =
    "console.log(when, await (await fetch(when === `first` ? process.env.ORDERS_URL : `http://` + process.env.ORDERS_ADDRESS)).text())";
  const script = `const ask = async (when) => ${ask}; process.on("SIGTERM", () => ask("last").then(() => process.exit(7))); ask("first"); setInterval(() => {}, 1000)`;
  const program = new ShellProcess(`${command} run ${server} --call orders -- node -e '${script}'`);
  await program.printed("first a");
  program.signal("SIGTERM");
  expect([await program.ended(), program.output]).toEqual([7, expect.stringContaining("last a")]);
});

test.each([
  ["proxy orders=http", 2, "The port must be a number"],
  ["proxy orders=0,zone=a", 2, "After a comma, write namespace=NAME, version=VERSION or tag=TAG"],
  ["proxy orders=0,version=a,version=b", 2, "two values for version"],
  ["proxy orders=0 --instance-ca-file /dev/null", 2, "has no certificate"],
  ["proxy orders=0 --host 192.0.2.1", 1, "The port for orders cannot be opened"],
  ["run --call a-b --call a.b -- true", 2, "would both be A_B_URL"],
  ["run --saved-lists lists -- true", 2, "has no effect without --call"],
])("%s ends with %i", async (line, status, words) => {
  expect(await rollcall(`--server 127.0.0.1:1 ${line}`.split(" "))).toMatchObject({
    status,
    stderr: expect.stringContaining(words),
  });
});
