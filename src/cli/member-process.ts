/** How Node runs members. */

import { setFlagsFromString } from "node:v8";

/**
 * A member reads bytes from the network, so it runs without __proto__ and without eval. New objects get half of the room
 * that Node gives them: this saves memory at the same speed. With a quarter, registrations are slower.
 */
const flags = ["--disable-proto=delete", "--max-semi-space-size=16"];
// Node's older reader of CommonJS packages needs eval.
if ("merve" in process.versions) flags.push("--disallow-code-generation-from-strings");

/**
 * Several threads allocate memory, and glibc keeps what each of them has freed. These settings keep a member smaller
 * (./scripts/bench storage prints its memory). Other C libraries ignore them.
 */
const environment = { MALLOC_ARENA_MAX: "2", MALLOC_TRIM_THRESHOLD_: "131072" };

/**
 * libuv's threads run fsync, LevelDB, compression and name lookups, and most of that is waiting. With Node's four,
 * two lookups that hang stop all others, and four backups delay the log. `base/net/host-lookups.ts` shares them out.
 */
const threads = { UV_THREADPOOL_SIZE: "32" };

/**
 * V8 optimizes a function after about this many calls, by default 3,000. With 1,000, a member under load reaches its full
 * speed in 10 seconds instead of 20 to 30: between the 10th and the 25th, a cluster with 64 clients takes 10 to 20 % more
 * registrations. It is set at runtime, because Node refuses to start with an unknown option on its command line.
 */
export const earlyOptimization = "--invocation-count-for-turbofan=1000";

/**
 * Starts this program again with these settings, as the same process, unless it has them. Windows and Node before 22.15
 * cannot do that, and run it without them. Only the option of V8 needs no new start.
 */
export function useMemberSettings(): void {
  const hasThem = flags.every((flag) => process.execArgv.includes(flag));
  if (!hasThem && process.platform !== "win32" && "execve" in process) {
    const args = [process.execPath, ...flags, ...process.execArgv, ...process.argv.slice(1)];
    process.execve(process.execPath, args, { ...environment, ...threads, ...process.env });
  }
  setFlagsFromString(earlyOptimization);
}
