import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { peerSecretsIn } from "../../src/base/config/read-file.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import type { Member } from "../../src/cluster/raft/types.ts";
import type { HttpPeerNetwork } from "../../src/cluster/transport/http-peer-network.ts";
import { PeerSecret } from "../../src/member/peer-secret.ts";
import { folderWith } from "../agent/folder.ts";

function watchedSecret() {
  const secret = "s".repeat(32);
  const path = `${folderWith({ secret })}/secret`;
  const [used, errors, asked] = [[] as unknown[], [] as string[], [] as string[]];
  const network = {
    authenticator: { set: (secrets: unknown) => used.push(secrets) },
    bootstrap: { identity: ({ id }: Member) => asked.push(id) },
  };
  const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
  const file = new PeerSecret(
    path,
    peerSecretsIn(secret, path),
    network as unknown as HttpPeerNetwork,
    logger,
  );
  return { secret, path, file, used, errors, asked };
}

test("a peer secret that cannot be read is logged once, and one that was deleted is not", async () => {
  const { path, file, used, errors } = watchedSecret();
  rmSync(path);
  await file.reload();
  expect(errors).toEqual([]);
  symlinkSync(path, path);
  await file.reload();
  await file.reload();
  expect([errors, used.length]).toEqual([[expect.stringContaining("cannot be used")], 1]);
});

test("a peer secret that becomes unreadable a second time is logged again", async () => {
  const { secret, path, file, errors } = watchedSecret();
  await file.reload();
  for (const count of [1, 2]) {
    rmSync(path);
    symlinkSync(path, path);
    await file.reload();
    rmSync(path);
    writeFileSync(path, secret);
    await file.reload();
    expect(errors).toHaveLength(count);
  }
});

test.each([
  ["once after a reload", "n".repeat(32), ["n2"]],
  ["each time during a rotation", `${"s".repeat(32)}\nnext=${"n".repeat(32)}`, ["n2", "n2"]],
])("the peer secret is tried on the other members %s, and not at rest", async (_, text, expected) => {
  const { path, file, asked } = watchedSecret();
  const others = [{ id: "n2" } as Member];
  await file.ask(others);
  writeFileSync(path, text);
  await file.reload();
  await file.ask(others);
  await file.ask(others);
  expect(asked).toEqual(expected);
});
