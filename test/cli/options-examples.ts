/** What `options.test.ts` needs besides the examples of `rules-examples.ts`. */

/** By command and option, by option, or by placeholder: values that are valid, and that no example or default has. */
export const values: Readonly<Record<string, readonly string[]>> = {
  "--server": ["http://127.0.0.1:1", "127.0.0.1:2"],
  "--output": ["json"],
  "--timeout": ["200ms", "250"],
  "--ca-file": ["ca.pem"],
  "<time>": ["77s", "13m"],
  "[time]": ["77s"],
  "<n>": ["2", "7"],
  "<count>": ["2", "7"],
  "<number>": ["2", "7"],
  "<percent>": ["7"],
  "<revision>": ["2"],
  "<size>": ["7MiB"],
  "<port>": ["7777"],
  "<base>": ["7777"],
  "<index>": ["1"],
  "<url>": ["http://127.0.0.1:7"],
  "<key=value>": ["a=b"],
  "<name=value>": ["a=b"],
  "<resources...>": ["services:x"],
  "<cidr...>": ["10.7.0.0/16"],
  "<cidrs>": ["10.7.0.0/16"],
  "<kind[:port][/path]>": ["tcp", "http/up"],
  "--since": ["2999-01-01"],
  "--admin": ["cluster"],
  "--rights": ["write"],
  "--envoy": ["127.0.0.1:7"],
  "--status": ["starting"],
  "--from": ["one.backup"],
  "--gateway": ["consul://127.0.0.1:7"],
  "--moved-from": ["consul://127.0.0.1:7"],
  "--failover": ["web=2"],
  "--metrics-listen": ["SERVER"],
  "--remote-secret-file": ["secret"],
  "--remote-ca-file": ["ca.pem"],
  "--remote-cert-file": ["n1.pem"],
  "--remote-key-file": ["n1.key"],
  "links reverse --direction": ["in"],
};

const checked = "--check https";
const remote =
  "--remote-user u --remote-secret-file secret --remote-cert-file n1.pem --remote-key-file n1.key";

/** Other forms of a command, and those that an option needs to have an effect. */
export const moreExamples: Readonly<Record<string, readonly string[]>> = {
  services: ["--unhealthy"],
  "keys put": ["etcd /a --file secret"],
  "keys delete": ["etcd --all --yes"],
  "keys export": ["etcd --all new"],
  "configurations put": ["a.yaml --file secret"],
  "tokens add": ["ci --read services", "ci --read keys"],
  "tokens change": ["shop --expires 1h", "shop --rights read"],
  "anonymous set": ["--read services"],
  "links run": [
    "old consul://127.0.0.1:1 --dry-run",
    "old consul://127.0.0.1:1 --keys a --gateway consul://127.0.0.1:2",
    `old etcd+tls://127.0.0.1:1 --gateway etcd://127.0.0.1:2 ${remote}`,
    "old eureka://127.0.0.1:1",
    "old kubernetes://127.0.0.1:1/shop",
    "old rollcall://127.0.0.1:1",
  ],
  "links settle": [`old a --keep here ${remote}`],
  "links remove": [`old ${remote}`],
  "links clean": [`old mark ${remote}`],
  "links allow": ["gone"],
  register: [`web a3 --host h1 --port 80 ${checked}`, "web a3 --host h1 --port 80"],
  login: ["--issuer other"],
  run: [`--service web --port 1 ${checked} -- true`, "--call web -- true"],
  split: ["web v7=5 --create", "web"],
  settings: [`web ${checked}`, "new --create"],
  wait: ["up web --for 1ms"],
  dev: ["--from one.backup"],
};

/** The keys are `BEGINNING OF THE COMMAND LINE ... OPTION`. The command does what the option asks for, also without it. */
export const heldAlready: Readonly<Record<string, string>> = {
  ...each(
    [
      "keys delete etcd /a",
      "deregister web a1",
      "drain web a1",
      "undrain web",
      "override web",
      "forget empty",
    ],
    ["--yes"],
    "It asks no question about one thing.",
  ),
  ...each(
    ["tokens add ci --rights", "tokens change shop --rights", "anonymous set --rights"],
    ["--read"],
    "--rights read includes it.",
  ),
  ...each(
    ["configurations delete a.yaml --purge -n", "configurations export new -n"],
    ["--namespace"],
    "The example names the default.",
  ),
  ...each(["split"], ["--create"], "The service and its version exist."),
  "services --unhealthy ... --all": "A service that was stopped has no problem.",
  "register web a3 --host h1 --port 80 --check ... --permanent":
    "An instance that lives by its checks does not expire.",
  "bootstrap ... --output": "It always prints JSON.",
};

/** The option has an effect only in a state that this world lacks. The value names the test that shows it. */
export const provedElsewhere: Readonly<Record<string, string>> = {
  ...each(
    ["restore", "recover"],
    ["--alone", "--peer-url", "--client-url"],
    "real-clusters/restores/one-cluster.test.ts",
  ),
  ...each(["restore", "recover"], ["--skip-entry"], "real-clusters/restores/disaster.test.ts"),
  ...each(
    ["restore", "recover"],
    ["--keep-tokens", "--tokens-from"],
    "real-clusters/restores/tokens.test.ts",
  ),
  "restore ... --i-accept-data-loss": "real-clusters/restores/disaster.test.ts",
  ...each(["links reverse"], ["--direction", "--partial"], "links/handover.test.ts"),
  "tokens ... --cluster": "cli/grammar.test.ts",
  "inspect ... --entries": "real-clusters/restores/disaster.test.ts",
  ...each(["login --issuer"], ["--as", "--print-secret"], "cli/access/login.test.ts"),
  "login ... --no-browser": "cli/access/login.test.ts",
  "wait ... --for": "cli/commands.test.ts",
  "watch ... --output": "cli/process.test.ts",
  "backup ... --stale": "real-clusters/restores/backup.test.ts",
};

function each(starts: readonly string[], options: readonly string[], text: string): Record<string, string> {
  return Object.fromEntries(
    starts.flatMap((start) => options.map((option) => [`${start} ... ${option}`, text])),
  );
}
