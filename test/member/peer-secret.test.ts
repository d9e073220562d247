import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { peerSecretsIn } from "../../src/base/config/read-file.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import type { HttpPeerNetwork } from "../../src/cluster/transport/http-peer-network.ts";
import { PeerSecret } from "../../src/member/peer-secret.ts";
import { folderWith } from "../agent/folder.ts";

function watchedSecret() {
  const secret = "s".repeat(32);
  const path = `${folderWith({ secret })}/secret`;
  const [used, errors, changed] = [[] as unknown[], [] as string[], vi.fn<() => void>()];
  const network = {
    authenticator: { set: (secrets: unknown) => used.push(secrets) },
  };
  const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
  const file = new PeerSecret(
    path,
    peerSecretsIn(secret, path),
    network as unknown as HttpPeerNetwork,
    logger,
    changed,
  );
  return { secret, path, file, used, errors, changed };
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

test("a new peer secret is tried on the other members at once, and an unchanged one is not", async () => {
  const { path, file, changed } = watchedSecret();
  await file.reload();
  expect(changed).not.toHaveBeenCalled();
  writeFileSync(path, "n".repeat(32));
  await file.reload();
  await file.reload();
  expect(changed).toHaveBeenCalledOnce();
});
