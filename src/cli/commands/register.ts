import { permanentMark } from "../../base/lib/reserved.ts";
import type { Json } from "../../api/types.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { Option, type Command } from "commander";
import { instancePath, namedNamespace } from "../../client/cluster/paths.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { contextOf, type Context } from "../context.ts";
import { addDeclarationOptions, declarationOf, type DeclarationOptions } from "../instances/declaration.ts";
import { CommandFailure, exitCodeOf } from "../exit-codes.ts";
import { readInstances } from "../instances/instance-file.ts";
import { serviceAndId } from "../instances/instance-arguments.ts";
import { mustHaveWorked } from "../instances/many.ts";
import { note } from "../output/output.ts";
import { rollcall } from "../../base/lib/own-command.ts";

interface Options extends DeclarationOptions {
  readonly keep?: true;
  readonly permanent?: true;
  readonly file?: string;
}

export function define(command: Command): void {
  addDeclarationOptions(
    command
      .argument("[service]", "as SERVICE, or SERVICE/ID")
      .argument("[id]", "the instance id (default: HOST:PORT)"),
  )
    .option("--keep", "renews the lease until Ctrl-C, then deregisters")
    .addOption(
      new Option(
        "--permanent",
        "keeps the instance until it is deregistered: for servers that send no heartbeats, such as databases",
      ).conflicts(["ttl", "keep"]),
    )
    .option("-f, --file <file>", "registers everything in a JSON file; - reads standard input")
    .addHelpText("after", examples)
    .action(async (first: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      if (options.file !== undefined) {
        if (first !== undefined || Object.keys(options).length > 1)
          command.error(
            "error: with --file, the file describes the instances. Give no name and no other option",
          );
        return registerFile(context, options.file);
      }
      const { host, port } = options;
      if (first === undefined || host === undefined || port === undefined)
        command.error("error: give SERVICE, --host and --port, or --file");
      const { service, id: name = `${host}:${port}` } = serviceAndId(first, second);
      if (options.keep === true) {
        const { keepRegistered } = await import("../instances/keep-registered.ts");
        await keepRegistered(context, { ...declarationOf(options), service, id: name, port });
      } else await register(context, service, name, options);
    });
}

const examples = `
Examples:
  ${rollcall} register web a1 --host 10.0.0.7 --port 8080 --ttl 10m
  ${rollcall} register web --host 10.0.0.7 --port 8080 --keep
  ${rollcall} register orders-db main --host 10.0.0.9 --port 5432 --permanent
  ${rollcall} register orders-db main --host 10.0.0.9 --port 5432 --check tcp
  ${rollcall} register --file instances.json
    with [{"service": "web", "id": "a1", "host": "10.0.0.7", "port": 8080, "ttlMs": 600000}]`;

async function register(context: Context, service: string, id: string, options: Options): Promise<void> {
  const path = instancePath({ namespace: context.namespace, service, id });
  const isPermanent = options.permanent === true;
  const declaration = declarationOf(options);
  // Nothing would renew its lease.
  const livesByChecks = options.check !== undefined && options.ttl === undefined;
  const leased = isPermanent ? permanently(declaration) : declaration;
  const body = livesByChecks ? { ...declaration, heartbeats: false } : leased;
  const response = await context.api.write<Json<"registered">>("PUT", path, body);
  const what = response.created ? "registered" : "was already registered, and is updated";
  const written = writeInstance({ service, id });
  context.printDone(`${written} ${what} (revision ${response.revision}).`, response, [written]);
  if (options.ttl !== undefined || isPermanent || livesByChecks) return;
  note(
    `Nothing renews its lease, so it expires in ${timeInWords(response.instance.ttlMs)}. --ttl makes it last longer, --keep renews it, and ${rollcall} run renews it while a program runs.`,
  );
}

/** Marks the instance, so that the members renew its lease. They do so in time only for the longest lease. */
function permanently(declaration: ReturnType<typeof declarationOf>): unknown {
  const [key, value] = permanentMark;
  return { ...declaration, ttlMs: 86_400_000, metadata: { ...declaration.metadata, [key]: value } };
}

/** The server takes at most this many operations in one request. */
const batchMax = 1_000;

async function registerFile(context: Context, file: string): Promise<void> {
  const instances = await readInstances(file);
  const results: Json<"batchResults">["results"][number][] = [];
  for (let from = 0; from < instances.length; from += batchMax) {
    const operations = instances
      .slice(from, from + batchMax)
      .map((instance) => ({ namespace: namedNamespace(context.namespace), ...instance, op: "register" }));
    const response = await context.api.write<Json<"batchResults">>("POST", "/v1/batch", {
      operations,
    });
    results.push(...response.results);
  }
  const refusals = results.flatMap((result, index) =>
    "detail" in result
      ? new CommandFailure(exitCodeOf(result.status, result.outcome), result.detail).about(
          nameIn(instances[index]),
        )
      : [],
  );
  const registered = new Map<string, number>();
  for (const [index, result] of results.entries()) {
    if (!("instance" in result)) continue;
    const { namespace, service, id } = result.instance;
    const key = JSON.stringify([namespace, service, id]);
    const earlier = registered.get(key);
    if (earlier !== undefined)
      note(
        `${file}: instance ${index + 1} replaced instance ${earlier + 1}, because both are ${nameIn(result.instance)}. Give each its own id.`,
      );
    registered.set(key, index);
  }
  const names = [...registered.values()].map((index) => nameIn(instances[index]));
  const count = `${registered.size} of ${counted(instances.length, "instance")}`;
  context.printDone(`${count} registered.`, { results }, names);
  mustHaveWorked(refusals);
}

function nameIn({ service, id }: Readonly<Record<string, unknown>> = {}): string {
  return writeInstance({ service: String(service), id: String(id) });
}
