/** The examples of the manual's page on the Node client, and what its examples for frameworks must do. */

import { readFileSync } from "node:fs";
import { get } from "node:http";
import { expect } from "vitest";
import { serve } from "../../protocols/native/harness.ts";
import { ShellProcess } from "../machine/shell-process.ts";

export const page = readFileSync(new URL("../../../src/manual/node-client.md", import.meta.url), "utf8");
export const examples = Array.from(page.matchAll(/^```ts\n(.*?)^```$/gms), ([, code]) => code!);

/** The example that imports this module. */
export function exampleWith(module: string): string {
  const found = examples.filter((code) => code.includes(` from "${module}";`));
  expect(found, module).toHaveLength(1);
  return found[0]!;
}

/** Starts a greeter, and waits until it is listed. */
export async function startGreeter(command: string) {
  const served = await serve();
  const program = new ShellProcess(`env ROLLCALL_SERVER=${served.url} ${command}`);
  const listed = async (query = ""): Promise<readonly { readonly port: number }[]> =>
    (await served.get(`/v1/services/greeter/instances${query}`, { "user-agent": "consumer" })).json.instances;
  const statuses = (): readonly string[] =>
    served.member.registry.instances("default", "greeter").map(({ declared }) => declared.status);
  await expect.poll(statuses).toEqual(["up"]);
  return { program, listed, statuses };
}

/** At SIGTERM the greeter serves a consumer that polls until that one has read the drain. Then it cleans up, and exits. */
export async function expectStopWithoutFailedCall(command: string): Promise<void> {
  const { program, listed, statuses } = await startGreeter(command);
  const { port } = (await listed())[0]!;
  expect(await statusAt(port)).toBe(200);
  program.signal("SIGTERM");
  await expect.poll(statuses).toEqual(["draining"]);
  expect([await statusAt(port), program.output.includes("close the database")]).toEqual([200, false]);
  expect(await listed()).toEqual([]);
  expect([await program.ended(), statuses()]).toEqual([0, []]);
  expect(program.output).toContain("close the database here");
  expect(program.output).not.toContain("ROLLCALL_NOT_DRAINED");
}

function statusAt(port: number): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, agent: false }, (response) => resolve(response.resume().statusCode)).on(
      "error",
      reject,
    );
  });
}
