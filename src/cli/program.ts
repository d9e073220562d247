/**
 * The commands of `rollcall`, and how each end of one becomes an exit status. What a command does is in
 * `commands/NAME.ts`, loaded when it runs.
 */

import { Command, CommanderError, type OptionValues } from "commander";
import { StartError } from "../base/config/start-error.ts";
import { ownVersion } from "../base/config/package.ts";
import { nearestName } from "../base/lib/nearest-name.ts";
import { addGlobalOptions, trustCa, type GlobalOptions } from "./global-options.ts";
import { CommandFailure, exitCodes, exitCodesInWords } from "./exit-codes.ts";
import { note } from "./output.ts";
import { rollcall } from "../base/lib/own-command.ts";

interface CommandFile {
  /** Adds arguments, options and action. */
  readonly define: (command: Command) => void;
}

interface Entry {
  readonly summary: string;
  readonly load: () => Promise<CommandFile>;
}

const groups: Readonly<Record<string, Readonly<Record<string, Entry>>>> = {
  "When something is wrong:": {
    status: {
      summary: "shows the members and their problems",
      load: () => import("./commands/status.ts"),
    },
    doctor: {
      summary: "diagnoses problems, and says what to do",
      load: () => import("./commands/doctor.ts"),
    },
    explain: {
      summary: "explains why discovery does or does not return an instance",
      load: () => import("./commands/explain.ts"),
    },
    usage: { summary: "shows who stores how much", load: () => import("./commands/usage.ts") },
    clients: { summary: "lists who uses the cluster", load: () => import("./commands/clients.ts") },
    consumers: { summary: "lists who discovers a service", load: () => import("./commands/consumers.ts") },
    history: {
      summary: "lists what happened to the instances of a service",
      load: () => import("./commands/history.ts"),
    },
  },
  "Services:": {
    services: { summary: "lists services", load: () => import("./commands/services.ts") },
    instances: { summary: "lists the instances of a service", load: () => import("./commands/instances.ts") },
    namespaces: { summary: "lists namespaces", load: () => import("./commands/namespaces.ts") },
    watch: { summary: "prints changes as they happen", load: () => import("./commands/watch.ts") },
    run: {
      summary: "runs a program, and keeps it registered while it runs",
      load: () => import("./commands/run.ts"),
    },
    register: { summary: "registers an instance", load: () => import("./commands/register.ts") },
    deregister: { summary: "removes an instance, or many", load: () => import("./commands/deregister.ts") },
    bootstrap: {
      summary: "prints an xDS bootstrap file for gRPC or Envoy",
      load: () => import("./commands/bootstrap.ts"),
    },
    drain: {
      summary: "takes an instance out of service, and notifies all subscribers",
      load: () => import("./commands/drain.ts"),
    },
    undrain: {
      summary: "puts a drained instance back into service",
      load: () => import("./commands/undrain.ts"),
    },
    split: {
      summary: "splits the traffic of a service among its versions",
      load: () => import("./commands/split.ts"),
    },
    override: {
      summary: "overrides the status, weight or tags of an instance",
      load: () => import("./commands/override.ts"),
    },
    forget: {
      summary: "removes services that have no instances, with their history",
      load: () => import("./commands/forget.ts"),
    },
    settings: {
      summary: "shows or changes mass-expiry protection",
      load: () => import("./commands/settings.ts"),
    },
  },
  "Keys and configurations:": {
    keys: {
      summary: "lists, reads and changes the keys of etcd, ZooKeeper and Consul clients",
      load: () => import("./commands/keys.ts"),
    },
    configurations: {
      summary: "lists, publishes, imports and exports the configurations of Nacos clients",
      load: () => import("./commands/configurations.ts"),
    },
  },
  "The cluster:": {
    members: { summary: "lists the members", load: () => import("./commands/members.ts") },
    member: {
      summary: "adds, promotes, removes or replaces a member",
      load: () => import("./commands/member.ts"),
    },
    transfer: { summary: "transfers leadership", load: () => import("./commands/transfer.ts") },
    wait: {
      summary: "waits until a member is ready, or there is a leader",
      load: () => import("./commands/wait.ts"),
    },
    check: {
      summary: "exits with status 0 if a member is ready, otherwise with 1",
      load: () => import("./commands/check.ts"),
    },
    backup: {
      summary: "saves a backup of the cluster to a file",
      load: () => import("./commands/backup.ts"),
    },
  },
  "Teams:": {
    tokens: {
      summary: "adds, rotates, lists and removes the tokens of clients",
      load: () => import("./commands/tokens.ts"),
    },
    anonymous: {
      summary: "says what requests without a token may do",
      load: () => import("./commands/anonymous.ts"),
    },
    quotas: {
      summary: "limits what a namespace or a token may store",
      load: () => import("./commands/quotas.ts"),
    },
    audit: {
      summary: "shows who changed keys, tokens, settings and members",
      load: () => import("./commands/audit.ts"),
    },
  },
  "Other registries and regions:": {
    link: {
      summary: "links this cluster to another registry, Kubernetes or a region",
      load: () => import("./commands/link.ts"),
    },
  },
  "Run members:": {
    dev: {
      summary: "runs a cluster on this machine, to try things out",
      load: () => import("./commands/dev.ts"),
    },
    serve: { summary: "runs one member in the foreground", load: () => import("./commands/serve.ts") },
    certificates: {
      summary: "creates certificates and a token, to try out TLS",
      load: () => import("./commands/certificates.ts"),
    },
    options: { summary: "lists the options of serve", load: () => import("./commands/options.ts") },
  },
  "Without a running cluster:": {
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
    completion: {
      summary: "prints the completion script for bash, zsh or fish",
      load: () => import("./commands/completion.ts"),
    },
  },
};

const entries = new Map(Object.values(groups).flatMap((group) => Object.entries(group)));

export const commandNames = [...entries.keys()];

/** What the same thing is called in etcdctl, kubectl, consul and nats. */
const otherNames = new Map(
  Object.entries({
    get: "services, or instances SERVICE",
    list: "services",
    ls: "services",
    describe: "explain SERVICE",
    events: "history SERVICE, or watch",
    logs: "history SERVICE",
    top: "status -w",
    endpoint: "status",
    info: "status",
    health: "doctor",
    apply: "register -f FILE",
    put: "register, or keys put",
    kv: "keys",
    delete: "deregister",
    del: "deregister",
    cordon: "drain",
    uncordon: "undrain",
    maint: "override",
    "move-leader": "transfer",
    snapshot: "backup FILE",
    start: "serve, or dev",
    agent: "serve",
    config: "configurations, settings SERVICE, or options",
    version: "--version",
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
  }),
);

/** These make new clusters out of old data: nobody is led there by a slip of the pen. */
const neverSuggested: readonly string[] = ["restore", "recover"];

function buildProgram(): Command {
  const program: Command = new Command("rollcall")
    .description("Rollcall, a service registry: ask any member who is alive.")
    .usage("COMMAND [options]")
    .version(ownVersion(), "-V, --version", "prints the version")
    .helpOption("-h, --help", "prints help")
    .configureHelp({ showGlobalOptions: true })
    .addHelpText("after", `\nMore about a command: ${rollcall} help COMMAND\n\n${exitCodesInWords}`)
    .helpCommand(false)
    .exitOverride()
    // Reached only when no command has that name.
    .argument("[command]")
    .allowExcessArguments()
    .allowUnknownOption()
    .action((name: string | undefined) => {
      if (name === undefined) return program.help();
      if (name.startsWith("-"))
        return program.error(`error: there is no option ${name}${optionSuggestion(program, name)}`);
      return program.error(`error: there is no command ${name}${suggestion(name)}`);
    })
    .hook("preSubcommand", (_program, command) => defineOptions(command))
    .hook("preAction", (_program, command) => {
      const { caFile } = command.optsWithGlobals<GlobalOptions>();
      if (caFile !== undefined) trustCa(caFile);
    });
  addGlobalOptions(program);
  for (const [group, commands] of Object.entries(groups)) {
    program.commandsGroup(group);
    for (const [name, { summary }] of Object.entries(commands))
      program
        .command(name)
        .description(summary)
        .allowExcessArguments(false)
        .showHelpAfterError(`Its arguments and options: ${rollcall} help ${name}`);
  }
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
  const command = program.commands.find((one) => one.name() === operands[0]);
  if (command !== undefined) await defineOptions(command);
  await complete(command ?? program, [...operands.slice(1), ...unknown, ...pending], words.at(-1) ?? "");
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
  // `help X` is what people type who know git or kubectl.
  const given = args[0] === "help" ? [...args.slice(1), "--help"] : args;
  try {
    await buildProgram().parseAsync(given, { from: "user" });
    return exitCodes.ok;
  } catch (error) {
    // commander has said it already; help that was asked for is no failure.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (error instanceof CommandFailure) return complain(error.message, error.exitCode);
    if (error instanceof StartError) return complain(error.message, exitCodes.failed);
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
