/**
 * Clients of other registries bring tests of their own. They must pass here too, except for those that table.ts names.
 */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { build, startServers, type Servers } from "../clients.ts";
import { suites } from "./table.ts";

/** For `package_tests.py`, which the programs in Python share. */
const folderOfSuites = fileURLToPath(new URL(".", import.meta.url));

test.for(suites)("$name", { timeout: 1_800_000 }, async ({ folder, listen, uses = [], leftOut }, context) => {
  needs(context, ...uses);
  const command = build(context, `suites/${folder}`);
  const reasons = Object.entries(leftOut);
  context.task.meta.leftOut = reasons.flatMap(([reason, names]) => names.map((name) => `${name}: ${reason}`));

  const servers = await startServers(listen, {
    withoutTokens: "the tests of a suite create their own clients, without credentials",
  });
  const variables = {
    ADDRESSES: servers.addresses.join(","),
    CONTROL: await startControl(servers, listen),
    PYTHONPATH: folderOfSuites,
    PYTHONDONTWRITEBYTECODE: "1",
    LEFT_OUT: reasons.flatMap(([, names]) => names).join("|"),
  };
  const settings = Object.entries(variables).map(([name, value]) => `${name}='${value}'`);
  const suite = new ShellProcess(`env ${settings.join(" ")} ${command}`);
  const status = await suite.ended();
  expect(suite.output.match(/^(FAILED|ERROR|--- FAIL:) \S+/gm) ?? []).toEqual([]);
  expect(status).toBe(0);
});

/**
 * Some tests stop and start servers: `GET /stop/ADDRESS` kills one, `/start/ADDRESS` starts it again. Returns the URL.
 */
async function startControl({ cluster, addresses }: Servers, listen: string): Promise<string> {
  const control = async (action: string, address: string): Promise<void> => {
    const member = cluster.members[addresses.indexOf(address)];
    if (action === "stop" && member?.isRunning === true) await member.kill();
    if (action === "start" && member?.isRunning === false) member.start({ [listen]: address });
    if (action === "start") await cluster.ready();
  };
  const server = createServer((request, response) => {
    const [, action = "", address = ""] = (request.url ?? "").split("/");
    control(action, address).then(
      () => response.end(),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
