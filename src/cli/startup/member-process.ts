/** How Node runs members, agents and proxies. */

const noEval = "disallow-code-generation-from-strings";
/** Both read bytes from the network, so they run without __proto__, eval and the debugger. */
const guards = ["--disable-proto=delete", "--disable-sigusr1", `--${noEval}`];

/**
 * New objects get half of the room that Node gives them: this saves memory at the same speed. With a quarter,
 * registrations are slower.
 */
const flags = [...guards, "--max-semi-space-size=16"];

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

/** By this time a member has loaded its code, and has run what a start needs. Milliseconds. */
const startMs = 3_000;

/**
 * Starts this program again with these settings, as the same process, unless it has them. Windows cannot do that, and
 * runs it without them.
 *
 * V8 rejects code that was compiled with other flags, even that of Node's own modules. So the flags that it compares have
 * their defaults during the start. `afterStart` is called before they change.
 */
export function useMemberSettings(afterStart = (): void => {}): void {
  restartWith(flags, { ...environment, ...threads });
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  const hasNoEval = process.execArgv.includes(`--${noEval}`);
  // V8 reads this flag when it creates a context. So eval stays forbidden in the one that runs the program.
  if (hasNoEval) setFlagsFromString(`--no-${noEval}`);
  setTimeout(() => {
    afterStart();
    if (hasNoEval) setFlagsFromString(`--${noEval}`);
    setFlagsFromString(earlyOptimization);
  }, startMs).unref();
}

/** An agent is mostly idle, and runs on every machine. So it trades speed for memory: `./scripts/bench agent`. */
export function useAgentSettings(): void {
  restartWith(
    [...guards, "--max-semi-space-size=1", "--no-opt", "--no-maglev", "--no-sparkplug", "--v8-pool-size=1"],
    {},
  );
}

/** Few objects of a proxy live long, so a small young generation costs it no speed: `./scripts/bench proxy`. */
export function useProxySettings(): void {
  restartWith([...guards, "--max-semi-space-size=2"], environment);
}

function restartWith(wanted: readonly string[], variables: Readonly<Record<string, string>>): void {
  const hasThem = wanted.every((flag) => process.execArgv.includes(flag));
  if (!hasThem && process.platform !== "win32") {
    const args = [process.execPath, ...wanted, ...process.execArgv, ...process.argv.slice(1)];
    process.execve!(process.execPath, args, { ...variables, ...process.env });
  }
}
