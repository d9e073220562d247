// The same client library on the real server and on Rollcall's port for it. The load is written in Go, as these
// clients are, and uses both cores.

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

type Options = Readonly<Record<string, string | undefined>>;

export async function sameClient({
  protocol = "etcd",
  etcd = "etcd",
  ...options
}: Options): Promise<boolean> {
  const { rounds = "3", seconds = "5", requests } = options;
  const script = fileURLToPath(new URL("same-client/run", import.meta.url));
  const work = [protocol, `-rounds=${rounds}`, `-seconds=${seconds}`, ...(requests?.split(",") ?? [])];
  return spawnSync(script, work, { stdio: "inherit", env: { ...process.env, ETCD: etcd } }).status === 0;
}
