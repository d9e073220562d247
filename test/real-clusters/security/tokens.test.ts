// A cluster that asks for tokens, as an operator sets it up: with a file of digests.

import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { failureLimits } from "../../../src/serving/access/tokens.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { Contract } from "../../support/contract.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test("requests are refused without a token or without its rights, the history names the token, and no log shows a secret", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-tokens-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "tokens.json");
  const secrets = { deployer: "s3cret-of-the-deployer", reader: "s3cret-of-the-reader" };
  const digest = (secret: string): string => createHash("sha256").update(secret).digest("hex");
  const tokens = [
    { name: "deployer", sha256: digest(secrets.deployer), rights: ["read", "write"], servicePrefix: "web" },
    { name: "reader", sha256: digest(secrets.reader), rights: ["read"] },
  ];
  writeFileSync(file, JSON.stringify({ tokens }));

  const cluster = await TestCluster.prepare({ size: 1, flags: { "auth-tokens-file": file } });
  const member = cluster.member("n1");
  member.start();
  await waitFor(async () => (await cluster.request(member, "GET", "/readyz")).status === 200, {
    what: "the member is ready, and says so without a token",
  });
  const contract = await Contract.of(member);
  const ask = async (
    secret: string | null,
    method: string,
    path: string,
    body?: object,
  ): Promise<unknown[]> => {
    const headers: Record<string, string> = secret === null ? {} : { authorization: `Bearer ${secret}` };
    const got = await contract.ask(member, {
      method,
      path,
      headers,
      ...(body === undefined ? {} : { body }),
    });
    return [got.status, got.body.code];
  };

  const path = "/v1/services/web/instances/a";
  const body = { host: "h", port: 1 };
  expect(await ask(null, "PUT", path, body)).toEqual([401, "unauthenticated"]);
  expect(await ask(secrets.reader, "PUT", path, body)).toEqual([403, "forbidden"]);
  expect(await ask(secrets.deployer, "PUT", path, body)).toEqual([201, undefined]);
  expect(await ask(secrets.deployer, "PUT", "/v1/services/db/instances/a", body)).toEqual([403, "forbidden"]);
  expect(await ask(secrets.deployer, "POST", "/v1/cluster/compact")).toEqual([403, "forbidden"]);
  const history = await contract.ask(member, {
    method: "GET",
    path: "/v1/services/web/history",
    headers: { authorization: `Bearer ${secrets.reader}` },
  });
  expect(history.body.events).toMatchObject([{ type: "registered", by: "deployer" }]);
  for (let i = 0; i < failureLimits.failuresMax; i += 1)
    expect(await ask("s3cret-guess", "GET", path)).toEqual([401, "unauthenticated"]);
  expect(await ask("s3cret-guess", "GET", path)).toEqual([429, "rate_limited"]);
  expect(member.log).not.toMatch(/s3cret/);
});
