/**
 * The commands of `rollcall`, and how each end of one becomes an exit status. What a command does is in
 * `commands/NAME.ts`, loaded when it runs.
 */

import { Command, CommanderError, type OptionValues } from "commander";
import { StartError } from "../base/config/start-error.ts";
import { nearestName } from "../base/text/nearest-name.ts";
import { RegistryError } from "../client/errors.ts";
import { addGlobalOptions, trustCa, type GlobalOptions } from "./global-options.ts";
import { refuseEmptyValues } from "./empty-values.ts";
import { CommandFailure, exitCodes } from "./exit-codes.ts";
import { commandThatShows, nounNames, preferredArguments, preferredWords, verbs } from "./grammar.ts";
import { note, print } from "./output/output.ts";
import { isUsedBy, refuseSecondValues, refuseUnusedGlobals } from "./unused-options.ts";
import { rollcall } from "../base/lib/own-command.ts";

interface CommandFile {
  /** Adds arguments, options and action. */
  readonly define: (command: Command) => void;
}

interface Entry {
  readonly summary: string;
  readonly load: () => Promise<CommandFile>;
}

type Groups = Readonly<Record<string, Readonly<Record<string, Entry>>>>;

/** The help gives each of these a line. */
const everyday: Groups = {
  "Nouns:": {
    services: { summary: "lists services", load: () => import("./commands/services.ts") },
    instances: {
      summary: "lists instances, or shows SERVICE/ID with its checks",
      load: () => import("./commands/instances.ts"),
    },
    consumers: { summary: "lists who discovers a service", load: () => import("./commands/consumers.ts") },
    namespaces: { summary: "lists namespaces", load: () => import("./commands/namespaces.ts") },
    keys: {
      summary: "reads and changes etcd, ZooKeeper and Consul keys",
      load: () => import("./commands/keys.ts"),
    },
    configurations: {
      summary: "reads, publishes and rolls back Nacos configurations",
      load: () => import("./commands/configurations.ts"),
    },
    members: {
      summary: "lists, adds, promotes, removes and replaces members",
      load: () => import("./commands/members.ts"),
    },
    clients: { summary: "lists who uses the cluster", load: () => import("./commands/clients.ts") },
    tokens: {
      summary: "lists, adds, rotates and removes tokens",
      load: () => import("./commands/tokens.ts"),
    },
    logins: {
      summary: "lists who is logged in, and ends a person's logins",
      load: () => import("./commands/logins.ts"),
    },
    quotas: {
      summary: "limits what a namespace or a token may store",
      load: () => import("./commands/quotas.ts"),
    },
    links: {
      summary: "connects to another registry, Kubernetes or a region",
      load: () => import("./commands/links.ts"),
    },
  },
  "When something is wrong:": {
    status: { summary: "shows the members and their problems", load: () => import("./commands/status.ts") },
    doctor: {
      summary: "diagnoses problems, and says what to do",
      load: () => import("./commands/doctor.ts"),
    },
    explain: {
      summary: "says why discovery returns an instance, or does not",
      load: () => import("./commands/explain.ts"),
    },
    history: { summary: "lists what happened to instances", load: () => import("./commands/history.ts") },
  },
  "Instances and their traffic:": {
    register: { summary: "registers an instance", load: () => import("./commands/register.ts") },
    renew: { summary: "renews the lease of an instance", load: () => import("./commands/renew.ts") },
    run: { summary: "runs a program, and keeps it registered", load: () => import("./commands/run.ts") },
    proxy: {
      summary: "opens a local port for each service, and balances its calls",
      load: () => import("./commands/proxy.ts"),
    },
    deregister: { summary: "removes an instance, or many", load: () => import("./commands/deregister.ts") },
    drain: {
      summary: "stops new calls to an instance before you stop it",
      load: () => import("./commands/drain.ts"),
    },
    undrain: { summary: "ends a drain", load: () => import("./commands/undrain.ts") },
    override: {
      summary: "forces a status, weight or tags, even across restarts",
      load: () => import("./commands/override.ts"),
    },
    split: {
      summary: "splits a service's calls among its versions",
      load: () => import("./commands/split.ts"),
    },
    settings: {
      summary: "sets a service's health check and mass-expiry protection",
      load: () => import("./commands/settings.ts"),
    },
  },
};

/** The help only names these. */
const occasional: Groups = {
  "Services:": {
    watch: { summary: "prints changes as they happen", load: () => import("./commands/watch.ts") },
    forget: {
      summary: "removes services that have no instances, with their history",
      load: () => import("./commands/forget.ts"),
    },
    agent: {
      summary: "takes the place of Consul's agent on a machine",
      load: () => import("./commands/agent.ts"),
    },
    bootstrap: {
      summary: "prints an xDS bootstrap file for gRPC or Envoy",
      load: () => import("./commands/bootstrap.ts"),
    },
  },
  "Teams:": {
    login: {
      summary: "logs in as yourself, with a browser or a JWT",
      load: () => import("./commands/login.ts"),
    },
    logout: { summary: "ends your login", load: () => import("./commands/logout.ts") },
    usage: { summary: "shows who stores how much", load: () => import("./commands/usage.ts") },
    audit: {
      summary: "shows who changed keys, tokens, settings and members",
      load: () => import("./commands/audit.ts"),
    },
    anonymous: {
      summary: "says what requests without a token may do",
      load: () => import("./commands/anonymous.ts"),
    },
  },
  "The cluster:": {
    transfer: { summary: "transfers leadership", load: () => import("./commands/transfer.ts") },
    holds: {
      summary: "shows why expiry is held, releases held instances, or turns holds off",
      load: () => import("./commands/holds.ts"),
    },
    wait: {
      summary: "waits for a member, a leader, or instances of a service",
      load: () => import("./commands/wait.ts"),
    },
    check: {
      summary: "exits with status 0 if such a condition holds now, otherwise with 1",
      load: () => import("./commands/check.ts"),
    },
    backup: {
      summary: "saves a backup of the cluster to a file",
      load: () => import("./commands/backup.ts"),
    },
  },
  "Run members:": {
    dev: {
      summary: "runs a cluster on this machine, or serves a backup",
      load: () => import("./commands/dev.ts"),
    },
    serve: { summary: "runs one member in the foreground", load: () => import("./commands/serve.ts") },
    certificates: {
      summary: "creates certificates and the administrator's token",
      load: () => import("./commands/certificates.ts"),
    },
    options: { summary: "lists the options of serve", load: () => import("./commands/options.ts") },
  },
  "Data folders and backups:": {
    inspect: {
      summary: "shows what is in a data folder or a backup",
      load: () => import("./commands/inspect.ts"),
    },
    restore: { summary: "creates a new cluster from a backup", load: () => import("./commands/restore.ts") },
    recover: {
      summary: "creates a new cluster after the loss of a majority",
      load: () => import("./commands/recover.ts"),
    },
  },
  "This program:": {
    version: {
      summary: "prints the version; --version does the same",
      load: () => import("./commands/version.ts"),
    },
    completion: {
      summary: "prints the completion script for bash, zsh or fish",
      load: () => import("./commands/completion.ts"),
    },
  },
};

const entries = new Map(
  [everyday, occasional].flatMap((groups) => Object.values(groups).flatMap((group) => Object.entries(group))),
);

export const commandNames = [...entries.keys()];

/** What the same thing is called in etcdctl, kubectl, consul and nats. */
const otherNames = new Map(
  Object.entries({
    ls: "services",
    events: "history SERVICE, or watch",
    logs: "history SERVICE",
    top: "status -w",
    endpoint: "status",
    info: "status",
    health: "doctor",
    apply: "register -f FILE",
    put: "register, or keys put",
    kv: "keys",
    catalog: "services, or instances",
    acl: "tokens",
    create: "register, tokens add, or configurations put",
    edit: "configurations put, keys put, or override",
    rollback: "configurations rollback",
    nodes: "members, or instances --host HOST",
    pods: "instances",
    del: "deregister",
    cordon: "drain",
    uncordon: "undrain",
    maint: "override",
    "move-leader": "transfer",
    snapshot: "backup FILE",
    start: "serve, or dev",
    validate: "agent validate",
    config: "configurations, settings SERVICE, or options",
    ps: "instances",
    find: "instances",
    leader: "status, or transfer",
    log: "history SERVICE",
    metrics: "status, or doctor",
    disable: "drain, or override",
    enable: "undrain",
    maintenance: "drain --host HOST",
    canary: "split",
    traffic: "split",
    heartbeat: "renew, register --keep, or run",
    keepalive: "renew, register --keep, or run",
    discover: "instances SERVICE",
    lookup: "instances SERVICE",
    resolve: "instances SERVICE",
  }),
);

/** These make new clusters out of old data: nobody is led there by a slip of the pen. */
const neverSuggested: readonly string[] = ["restore", "recover"];

const grammarInWords = `A noun alone lists. The singular works too, and so does kubectl's order:
  ${rollcall} instances web
  ${rollcall} get services -A
  ${rollcall} describe instance web/a1`;

const occasionalInWords = Object.entries(occasional)
  .map(([group, commands]) => `${group.padEnd(26)}${Object.keys(commands).join(", ")}`)
  .join("\n");

function buildProgram(): Command {
  const program: Command = new Command("rollcall")
    .description(grammarInWords)
    .usage("NOUN [VERB] [NAME] [options], or COMMAND [options]")
    .helpOption("-h, --help", "prints help")
    .configureHelp({
      showGlobalOptions: true,
      visibleGlobalOptions: (command) =>
        command === program
          ? []
          : program.options.filter((option) => isUsedBy(command, option.attributeName())),
    })
    .addHelpText("after", `\n${occasionalInWords}\n\nMore about a noun or a command: ${rollcall} help NAME`)
    .helpCommand(false)
    .exitOverride()
    // Reached only when no command has that name.
    .argument("[command]")
    .allowExcessArguments()
    .allowUnknownOption()
    .action((name: string | undefined) => {
      if (name === undefined) return program.help();
      if (name === "--version" || name === "-V")
        return program.error(`error: ${name} prints the version only if no command follows`);
      if (name.startsWith("-"))
        return program.error(`error: there is no option ${name}${optionSuggestion(program, name)}`);
      return program.error(`error: there is no command ${name}${suggestion(name)}`);
    })
    .hook("preSubcommand", (_program, command) => defineOptions(command))
    .hook("preAction", (_program, command) => {
      refuseUnusedGlobals(command);
      refuseEmptyValues(command);
      const { caFile } = command.optsWithGlobals<GlobalOptions>();
      // The agent trusts its CA for the members alone.
      if (caFile !== undefined && isUsedBy(command, "caFile") && program.args[0] !== "agent") trustCa(caFile);
    });
  addGlobalOptions(program);
  for (const groups of [everyday, occasional])
    for (const [group, commands] of Object.entries(groups))
      for (const [name, { summary }] of Object.entries(commands))
        program
          .command(name, { hidden: groups === occasional })
          .helpGroup(group)
          .description(summary)
          .allowExcessArguments(false)
          .showHelpAfterError(`Its arguments and options: ${rollcall} help ${name}`);
  // For the scripts of `completion`.
  program
    .command("complete", { hidden: true })
    .argument("[words...]")
    .action((words: readonly string[]) => completeWords(words, program.opts()));
  return program;
}

/** With the options of every command, which otherwise are loaded only for the command that runs. */
export async function wholeProgram(): Promise<Command> {
  const program = buildProgram();
  await Promise.all(program.commands.map(defineOptions));
  return program;
}

async function defineOptions(command: Command): Promise<void> {
  const file = await entries.get(command.name())?.load();
  file?.define(command);
  refuseSecondValues(command);
  const shows = commandThatShows(command.name());
  if (shows !== undefined && command.commands.length > 0)
    command.showHelpAfterError(
      `To show one, use ${rollcall} ${shows}. All verbs: ${rollcall} help ${command.name()}`,
    );
}

/** `defaults` are the default values of the global options, including values from the environment. */
async function completeWords(words: readonly string[], defaults: OptionValues): Promise<void> {
  const { complete, takesValue } = await import("./commands/completion.ts");
  const program = buildProgram();
  for (const [name, value] of Object.entries(defaults)) program.setOptionValue(name, value);
  const typed = words.slice(0, -1);
  // An option that still wants its value cannot be parsed yet.
  const pending = program.options.some((option) => takesValue(option, typed.at(-1))) ? typed.splice(-1) : [];
  const { operands, unknown } = program.parseOptions(typed);
  const partial = words.at(-1) ?? "";
  if (operands.length === 1 && verbs.has(operands[0]!) && pending.length === 0)
    return print(nounNames.filter((noun) => noun.startsWith(partial)).join("\n"));
  // The empty word stands for the one under the cursor.
  const [name, ...below] = preferredWords([...operands, ""]).slice(0, -1);
  const command = program.commands.find((one) => one.name() === name);
  if (command !== undefined) await defineOptions(command);
  await complete(command ?? program, [...below, ...unknown, ...pending], partial);
}

function suggestion(name: string): string {
  const meant =
    otherNames.get(name) ??
    nearestName(
      name,
      commandNames.filter((known) => !neverSuggested.includes(known)),
    );
  return meant === null ? `; ${rollcall} --help lists all` : `. Did you mean ${meant}?`;
}

function optionSuggestion({ options }: Command, name: string): string {
  const meant = nearestName(
    name,
    options.flatMap(({ long }) => long ?? []),
  );
  return meant === null ? `; ${rollcall} --help lists all` : `. Did you mean ${meant}?`;
}

/** The exit status. Never rejects for what a person can put right. */
export async function run(args: readonly string[]): Promise<number> {
  forgetEmptyVariables();
  try {
    const program = buildProgram();
    await program.parseAsync(preferredArguments(args, program.options), { from: "user" });
    return exitCodes.ok;
  } catch (error) {
    // commander has said it already; help that was asked for is no failure.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (error instanceof CommandFailure) return complain(error.message, error.exitCode);
    if (error instanceof StartError) return complain(error.message, exitCodes.failed);
    // From the commands that use the client library.
    if (error instanceof RegistryError) {
      const { message, exitCode } = (await import("./requests/api.ts")).failureOf(error);
      return complain(message, exitCode);
    }
    // The system has refused something, such as a folder that cannot be made.
    if (error instanceof Error && "syscall" in error) return complain(`${error.message}.`, exitCodes.failed);
    throw error;
  }
}

/** Compose files and CI set a variable that has no value to an empty text. */
function forgetEmptyVariables(): void {
  for (const [name, value] of Object.entries(process.env))
    if (name.startsWith("ROLLCALL_") && value?.trim() === "") delete process.env[name];
}

function complain(message: string, exitCode: number): number {
  if (message !== "") note(`rollcall: ${message}`);
  return exitCode;
}
