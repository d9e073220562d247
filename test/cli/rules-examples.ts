/** How each command is called, and where a rule of `rules.test.ts` does not hold for it. A new command needs a line here. */

import type { Command } from "commander";
import { mayBeEmpty } from "../../src/cli/empty-values.ts";
import { wholeProgram } from "../../src/cli/program.ts";

export const program = await wholeProgram();

/** `agent` is the only command that both runs and has commands below it. */
function commandsBelow(parent: Command, above: readonly string[]): (readonly [string, Command])[] {
  return parent.commands.flatMap((command) => {
    const words = [...above, command.name()];
    const isGroup = command.commands.length > 0 && command.options.length === 0;
    return [...(isGroup ? [] : [[words.join(" "), command] as const]), ...commandsBelow(command, words)];
  });
}

export const commands = new Map(commandsBelow(program, []));

/** The commands that make what the examples name. */
export const furnishing = [
  "register web a1 --host h1 --port 80 --version v1 --ttl 1h",
  "register web drained --host h2 --port 80 --ttl 1h",
  "register web overridden --host h3 --port 80 --ttl 1h",
  "register empty a1 --host h4 --port 80",
  "deregister empty a1",
  "drain web drained",
  "override web overridden --weight 2 --reason why",
  "keys put etcd /a 1",
  "configurations put a.yaml one",
  "configurations put a.yaml two",
  "configurations put deleted.yaml one",
  "configurations delete deleted.yaml",
  "quotas set token shop --instances 5",
];

/**
 * By command: arguments with which it succeeds in the world of `rules-world.ts`. A word with `@` before it names something
 * that exists there.
 */
export const examples: Readonly<Record<string, readonly string[]>> = {
  services: [""],
  instances: ["@web", "@web @a1", "--host h1"],
  consumers: ["web"],
  namespaces: [""],
  "keys list": ["etcd /"],
  "keys get": ["etcd @/a"],
  "keys put": ["etcd /a 2"],
  "keys delete": ["etcd @/a", "etcd @/a --prefix --yes"],
  "keys export": ["etcd @/a new"],
  "keys import": ["etcd keys.json"],
  "configurations list": [""],
  "configurations get": ["@a.yaml"],
  "configurations put": ["a.yaml three"],
  "configurations listeners": ["@a.yaml"],
  "configurations history": ["@a.yaml"],
  "configurations rollback": ["@a.yaml"],
  "configurations delete": ["@a.yaml", "@a.yaml --purge", "a.yaml --purge -n @default"],
  "configurations restore": ["@deleted.yaml"],
  "configurations export": ["new -n @default"],
  "configurations import": ["all.zip --if-present overwrite"],
  "members list": ["@n1"],
  "members add": ["n2 --peer-url http://127.0.0.1:1 --client-url http://127.0.0.1:2"],
  "members promote": ["@n1"],
  "members remove": ["@n1"],
  "members replace": ["@n1 --force"],
  clients: [""],
  "tokens add": ["ci --rights read", "ci --rights read --file tokens.json"],
  "tokens rotate": ["@shop", "@first --file tokens.json"],
  "tokens change": ["@shop --read services"],
  "tokens remove": ["@shop", "@first --file tokens.json"],
  "tokens list": ["", "--file @tokens.json"],
  "logins list": [""],
  "logins end": ["@corp:ada"],
  "quotas list": [""],
  "quotas set": ["token shop --instances 7"],
  "quotas remove": ["token @shop"],
  "links list": [""],
  "links run": ["old consul://127.0.0.1:1"],
  "links status": ["@old"],
  "links acknowledge": ["@old"],
  "links reverse": ["@old --direction out"],
  "links settle": ["@old a --keep here"],
  "links remove": ["@old"],
  "links allow": ["@old"],
  "links clean": ["@old mark"],
  status: [""],
  doctor: [""],
  explain: ["@web @a1"],
  history: ["@web"],
  register: ["web a3 --host h1 --port 80 --ttl 1h", "--file instances.json"],
  renew: ["@web @a1"],
  run: ["--service web --host 127.0.0.1 --port 1 true"],
  deregister: ["@web @a1", "--host @h1 --yes", "@web --all --yes"],
  drain: ["@web @a1", "--host @h1 --yes", "@web --version @v1 --yes"],
  undrain: ["@web @drained", "--host @h2 --yes"],
  override: [
    "@web @a1 --weight 0 --reason why",
    "--host @h1 --status down --reason why --yes",
    "@web @overridden --clear",
    "--host @h3 --clear --yes",
  ],
  split: ["@web v1=5", "@web --clear"],
  settings: ["@web --hold 1m"],
  watch: ["web"],
  forget: ["@empty", "--all-empty --yes"],
  proxy: ["web=0"],
  agent: [""],
  "agent validate": ["web.hcl --http-port -1 --dns-port -1"],
  bootstrap: ["127.0.0.1:1"],
  login: ["--jwt-file jwt --print-secret"],
  logout: ["--token LOGIN"],
  usage: [""],
  audit: [""],
  "anonymous show": [""],
  "anonymous set": ["--rights read --networks 10.0.0.0/8"],
  "anonymous close": [""],
  transfer: ["n1"],
  "holds show": [""],
  "holds release": ["@web"],
  "holds end": [""],
  "holds off": [""],
  "holds on": [""],
  wait: ["leader --for 1ms"],
  check: ["leader"],
  backup: ["new"],
  dev: [""],
  serve: [""],
  certificates: ["tls --members n1=https://127.0.0.1:1"],
  options: [""],
  inspect: ["@one.backup"],
  restore: ["one.backup --id n1 --data new"],
  recover: ["one.backup --id n1 --data new --i-accept-data-loss"],
  version: [""],
  completion: ["bash"],
  complete: ["st"],
};

const untilStopped = "It runs until it is stopped, and has tests of its own.";
const needsLink = "It needs a running link. The tests of links run it.";
const isGone = "What is gone cannot be told from a misspelt name, so the status is 3.";
const isLocal = "It asks no member.";
const keepsFile = "It replaces no file.";
const makesSecret = "It makes a new secret, which a second run could not show again.";

/** By rule, and by the beginning of the command line: why the rule does not hold. */
export const exceptions = {
  /** These are not run to their end. */
  ends: {
    run: untilStopped,
    proxy: untilStopped,
    watch: untilStopped,
    "agent ": untilStopped,
    dev: untilStopped,
    serve: untilStopped,
    "links run": untilStopped,
  },
  /** These end, but not with success. */
  succeeds: {
    doctor: "It reports the override of this world.",
    "links status": needsLink,
    "links acknowledge": needsLink,
    "links reverse": needsLink,
    "links settle": needsLink,
    "links remove": needsLink,
    "links allow": needsLink,
    "links clean": needsLink,
  },
  keepsStatus: {
    doctor: "It exits with 1 for every problem that it finds.",
    check: "It exits with 1 whenever the condition does not hold.",
  },
  needsMember: {
    "tokens add ci --rights read --file": isLocal,
    "tokens rotate first --file": isLocal,
    "tokens remove first --file": isLocal,
    "tokens list --file": isLocal,
    "agent validate": isLocal,
    bootstrap: isLocal,
    certificates: isLocal,
    options: isLocal,
    inspect: isLocal,
    restore: isLocal,
    recover: isLocal,
    version: isLocal,
    completion: isLocal,
    complete: isLocal,
  },
  needsToken: {
    wait: "It exits with 5 whenever its time runs out.",
    login: "It sends no token.",
    logout: "Its token must be a login.",
  },
  repeats: {
    "keys delete": isGone,
    "configurations delete a.yaml --purge": isGone,
    "tokens remove": isGone,
    "logins end": isGone,
    "quotas remove": isGone,
    "deregister web a1": isGone,
    "deregister --host": isGone,
    "forget empty": isGone,
    "configurations rollback": "It asks for a step back, and not for a state.",
    "tokens add": makesSecret,
    "tokens rotate": makesSecret,
    "keys export": keepsFile,
    "configurations export": keepsFile,
    backup: keepsFile,
    restore: keepsFile,
    recover: keepsFile,
  },
  json: { complete: "A shell reads its output." },
  /** By command and argument or option. The program itself needs this part. */
  empty: mayBeEmpty,
} as const satisfies Readonly<Record<string, Readonly<Record<string, string>>>>;
