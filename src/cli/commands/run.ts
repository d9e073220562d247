import { refuseTyped } from "../unused-options.ts";
import { addProxyFlags, collectRoute, proxyFlagNames, type ProxyFlags } from "../proxy/options.ts";
import { Option, type Command } from "commander";
import { namedNamespace } from "../../client/cluster/paths.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Route } from "../../proxy/routes.ts";
import { duration } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { addDeclarationOptions, declarationOf, type DeclarationOptions } from "../instances/declaration.ts";
import { CommandFailure } from "../exit-codes.ts";
import { flagIn } from "../grammar.ts";
import { openRegistry } from "../instances/keep-registered.ts";
import { Supervisor, type Supervised } from "../supervisor/supervisor.ts";

interface Options extends DeclarationOptions, ProxyFlags {
  readonly call?: readonly Route[];
  readonly service?: string;
  readonly singleton?: string;
  readonly id?: string;
  readonly restart?: true;
  readonly wait: number;
}

/** Docker kills a container 10 s after SIGTERM, and the program needs time to stop too. */
const waitMsDefault = 5_000;

export function define(command: Command): void {
  addDeclarationOptions(
    command.argument("<program...>").usage("[--service NAME --port PORT] [options] -- PROGRAM [ARGUMENTS]"),
  )
    .option("--service <name>", "the service name (default: nothing is registered)")
    .option("--id <name>", "the instance id (default: HOST:PORT)")
    .option("--singleton <election>", "runs the program only while this process leads that election")
    .option(
      "--call <service>",
      "gives the program a local URL for that service, as `proxy` does; repeatable",
      collectRoute,
    )
    .option("--restart", "restarts the program when it exits")
    .addOption(
      new Option("--wait <time>", "how long to wait for consumers before the program is stopped")
        .argParser(duration)
        .default(waitMsDefault, "5s"),
    );
  addProxyFlags(command)
    .showHelpAfterError(`What follows -- belongs to the program. The options of run: ${rollcall} help run`)
    .addHelpText("after", help)
    .action(async ([program = "", ...args]: readonly string[], options: Options) => {
      if (program === "") command.error("error: the name of the program is empty");
      const taken = optionsAfterProgram(command);
      if (taken.length > 0)
        command.error(
          `error: ${taken.join(", ")} may be meant for run, or for ${program}. Write the options of run first, then --, then the program`,
        );
      if (options.call === undefined) refuseTyped(command, proxyFlagNames, "without --call");
      const context = contextOf(command);
      const namespace = namedNamespace(context.namespace);
      const declaration = instanceIn(command, options, namespace);
      const { singleton: election, release: version, ttl: ttlMs, restart } = options;
      if (election === "") command.error("error: the name of the election is empty");
      const singleton =
        election === undefined
          ? undefined
          : { registry: openRegistry(context), election, options: { namespace, version, ttlMs } };
      const supervised = {
        program,
        args,
        declaration,
        singleton,
        isRestarted: restart === true,
        waitMs: options.wait,
      };
      const supervise = (variables?: Supervised["variables"]): Promise<number> =>
        new Supervisor(openRegistry(context), context.connection.servers, { ...supervised, variables }).run();
      if (options.call === undefined) throw new CommandFailure(await supervise(), "");
      const { withProxy } = await import("../proxy/start-proxy.ts");
      throw new CommandFailure(await withProxy(context, options.call, options, supervise), "");
    });
}

/** Undefined for a program that provides nothing. */
function instanceIn(command: Command, options: Options, namespace: string | undefined) {
  const { service, id, port, singleton, call } = options;
  const declared = { ...declarationOf(options), ...(id !== undefined && { id }) };
  if (service === undefined) {
    const usable = [
      ...(singleton === undefined ? [] : ["version", "ttlMs"]),
      ...(call === undefined ? [] : ["zone"]),
    ];
    if (Object.keys(declared).every((field) => usable.includes(field))) return undefined;
    command.error("error: --service is missing: the service that the program provides");
  }
  if (port === undefined) command.error("error: --port is missing: the port that the program listens on");
  return { ...declared, namespace, service, port };
}

/** Without their values, which may be secrets. */
function optionsAfterProgram({ options, parent }: Command): readonly string[] {
  const known = [...options, ...parent!.options];
  const { rawArgs } = parent as Command & { readonly rawArgs: readonly string[] };
  const taken = new Set<string>();
  // The first is `run`, and the second the program.
  let words = 0;
  for (let i = 0; i < rawArgs.length; i += 1) {
    // Behind the program, the parser would drop it.
    if (rawArgs[i] === "--") return words >= 2 ? [...taken, "--"] : [];
    const flag = flagIn(rawArgs[i]!);
    const option = known.find(({ short, long }) => flag !== undefined && [short, long].includes(flag));
    if (option === undefined) words += 1;
    else if (words >= 2) taken.add(flag!);
    if (option?.required === true && rawArgs[i] === flag) i += 1;
  }
  return [...taken];
}

const help = `
The program is registered as soon as its listed address accepts connections, and deregistered when it exits. SIGTERM
drains it, waits for its consumers as drain does, and then goes to the program. A second one goes to all its processes at
once. SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2 are passed on. Processes that the program leaves behind are ended. The exit
status is the program's.
  ${rollcall} run --service web --port 8080 --restart -- node server.js

--call orders sets ORDERS_URL, and ORDERS_ADDRESS for gRPC. The port works from before the program starts until it has
ended, and prefers the instances of --zone. The service is written as for the command proxy.
  ${rollcall} run --call orders --call payments,version=v2 -- python3 report.py

With --singleton, the program starts when this process is elected. If the leadership is lost, the program gets SIGTERM, and
SIGKILL half a second later. --ttl (here by default 10s) and --version also apply to the leadership.
  ${rollcall} run --singleton billing -- python3 billing.py`;
