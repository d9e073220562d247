// Every option of every command has an effect, or is refused. So has an empty value.
//
// Each example runs once against a member, and its responses are recorded. Then it runs with each option added or left out,
// against that recording. An effect is another request, output, status or file. A command that would run until it is stopped
// ends where it hands its settings over, and those count as its effect.

import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import tls from "node:tls";
import { Command, type Option } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Context } from "../../src/cli/context.ts";
import { mayBeEmpty } from "../../src/cli/empty-values.ts";
import type * as Show from "../../src/cli/output/show.ts";
import type * as Transport from "../../src/client/cluster/transport.ts";
import { Registry } from "../../src/client/registry.ts";
import type { LinkContext } from "../../src/links/context.ts";
import { createRecord, removalOf, storePermanently } from "../../src/links/record.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { certificatesFor, type TestCertificates } from "../support/machine/certificates.ts";
import { needs } from "../support/needs.ts";
import { seedsFor } from "../support/property.ts";
import { seededRandom } from "../support/random.ts";
import { heldAlready, moreExamples, provedElsewhere, values } from "./options-examples.ts";
import { commands, examples } from "./rules-examples.ts";
import { aWorld, filesHere, tidyUp, writesOf, type World } from "./rules-world.ts";

const tape = vi.hoisted(() => {
  const own = {
    mode: "off" as "off" | "record" | "replay",
    responses: new Map<string, Transport.MemberResponse[]>(),
    /** The requests of the present run, and what it has handed over. */
    events: [] as string[],
    /** Without what is random, or depends on the time. */
    masked: (text: string): string =>
      text
        .replaceAll(/[?&]timeoutMs=\d+|[\w-]{32,}|:\d{5}\/callback/g, "")
        .replaceAll(/\d{4}-\d\d-\d\d[T ]?[\d:.-]*Z?|(?:[\d.]+ ?(?:ms|s|m|min)\b ?)+(?=ago|\t)/g, ""),
    handOver: <Result>(result: Result, ...settings: readonly unknown[]): Promise<Result> => {
      own.events.push(JSON.stringify(settings));
      return Promise.resolve(result);
    },
    link: async <Result>(
      result: Result,
      { name, token, credentials }: LinkContext,
      ...rest: readonly unknown[]
    ) => own.handOver(result, name, token, credentials, await credentials.secret(), rest),
  };
  return own;
});

vi.mock("../../src/client/cluster/transport.ts", async (original) => {
  const real = await original<typeof Transport>();
  const refusal = { status: 403, headers: {}, body: '{"code": "forbidden", "detail": "Not recorded."}' };
  class HttpTransport extends real.HttpTransport {
    readonly #token: unknown;

    constructor(options: Transport.HttpTransportOptions) {
      super(options);
      this.#token = options.token;
    }

    override request(exchange: Transport.MemberRequest) {
      return this.#play(exchange, () => super.request(exchange));
    }

    override async stream(exchange: Transport.MemberRequest) {
      const response = await this.#play(exchange, async () => {
        if (/watch|presence/.test(exchange.path)) return refusal;
        const streamed = await super.stream(exchange);
        return { ...streamed, body: (await buffer(streamed.body)).toString("latin1") };
      });
      return { ...response, body: Readable.from([Buffer.from(response.body, "latin1")]) };
    }

    async #play(exchange: Transport.MemberRequest, send: () => Promise<Transport.MemberResponse>) {
      if (tape.mode === "off") return send();
      const { server, method, path, body = "", timeoutMs } = exchange;
      const key = tape.masked(`${server} ${method} ${path} ${String(body)} ${String(this.#token)}`);
      const earlier = tape.events.filter((event) => event === key).length;
      tape.events.push(key, ...(timeoutMs <= 250 ? ["a short timeout"] : []));
      const recorded = tape.responses.getOrInsert(key, []);
      if (tape.mode === "record") recorded.push(await send());
      return recorded[earlier] ?? recorded.at(-1) ?? refusal;
    }
  }
  return { ...real, HttpTransport };
});
vi.mock("../../src/cli/output/show.ts", async (original) => {
  const real = await original<typeof Show>();
  const show: typeof real.show = async (context, { watch }, read) =>
    real.show(context, await tape.handOver({}, watch), read);
  return { ...real, show };
});
vi.mock("../../src/cli/supervisor/supervisor.ts", () => ({
  Supervisor: function (registry: Registry, ...settings: readonly unknown[]) {
    const run = () => registry.discover("web").finally(() => registry.close());
    return { run: () => run().then(() => tape.handOver(0, settings)) };
  },
}));
vi.mock("../../src/cli/instances/keep-registered.ts", async (original) => ({
  ...(await original()),
  keepRegistered: (_context: unknown, declaration: unknown) => tape.handOver(undefined, declaration),
}));
vi.mock("../../src/cli/dev/local-cluster.ts", () => ({
  LocalCluster: function (settings: unknown) {
    return { run: () => tape.handOver(undefined, settings) };
  },
}));
vi.mock("../../src/cli/proxy/start-proxy.ts", () => {
  const handOver = (
    { connection: { servers, token }, namespace }: Context,
    routes: unknown,
    flags: unknown,
  ) => tape.handOver(0, servers, token, namespace, routes, flags);
  return { runProxy: handOver, withProxy: handOver };
});
vi.mock("../../src/cli/dev/from-backup.ts", () => ({ runFromBackup: tape.handOver.bind(null, undefined) }));
vi.mock("../../src/main.ts", () => ({ serveMember: tape.handOver.bind(null, undefined) }));
vi.mock("../../src/agent/agent.ts", () => ({ runAgent: tape.handOver.bind(null, undefined) }));
vi.mock("../../src/agent/validate.ts", () => ({ validate: tape.handOver.bind(null, "valid") }));
vi.mock("../../src/links/link.ts", () => ({
  LinkProcess: function (context: LinkContext, settings: unknown) {
    return {
      run: () => context.registry.discover("web").then(() => tape.link(undefined, context, settings)),
    };
  },
}));
vi.mock("../../src/links/operations.ts", () => ({
  dryRun: async (context: LinkContext, settings: unknown) => {
    await context.registry.discover("web");
    return tape.link([{ flow: "keys in", action: "create", id: "a" }], context, settings);
  },
  removeLink: tape.link.bind(null, 1),
  removeCopiesOf: tape.link.bind(null, 1),
}));
vi.mock("../../src/links/settle.ts", () => ({
  settleKeys: tape.link.bind(null, { steps: [{ flow: "keys in", action: "update", id: "a" }], unknown: [] }),
}));

let credentials: ReturnType<TestCertificates["of"]> | undefined;

/** With a stopped link and a removed one, and the files that options name. */
async function aLinkedWorld(before?: World): Promise<World> {
  const world = await aWorld(before?.issuer);
  await using registry = new Registry();
  const { signal } = new AbortController();
  const settings = { ...defaultSettings, url: "etcd+tls://127.0.0.1:1", keys: ["a"] };
  const record = { settings, mark: "old@c", keysDirection: "in", hasExported: false } as const;
  await createRecord(registry, "old", record, signal);
  await storePermanently(registry, removalOf("gone"), {}, { signal });
  const { ca, cert, key } = (credentials ??= certificatesFor("n1").of("n1"));
  for (const [name, pem] of Object.entries({ "ca.pem": ca, "n1.pem": cert, "n1.key": key }))
    writeFileSync(name, pem);
  writeFileSync("secret", "word");
  return world;
}

function filesBelow(): readonly string[] {
  const found = readdirSync(".", { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  return found.flatMap(({ parentPath, name }) => {
    const path = join(parentPath, name);
    if (name.endsWith(".crt")) return `${path} ${new X509Certificate(readFileSync(path)).subjectAltName}`;
    if (parentPath !== ".") return parentPath.split("/")[0]!;
    return name === "tokens.json" ? readFileSync(path, "utf8") : path;
  });
}

/** Everything that a run does. */
async function outcomeOf(world: World, args: readonly string[], mode: typeof tape.mode) {
  const files = filesHere();
  Object.assign(tape, { mode, events: [] }, mode === "record" && { responses: new Map() });
  const ended = await world.run(args).finally(() => (tape.mode = "off"));
  const all = [ended.status, ended.printed, tape.events.toSorted(), [...new Set(filesBelow())].toSorted()];
  tidyUp(files);
  return {
    ...ended,
    all: all
      .flat()
      .map((part) => tape.masked(String(part)))
      .join("\n"),
  };
}

function optionsOf(command: Command | null): readonly Option[] {
  return command === null ? [] : [...command.options, ...optionsOf(command.parent)];
}

type Choose = <Choice>(choices: readonly Choice[]) => Choice;

const takesValue = ({ required, optional }: Option): boolean => required || optional;

/** `given` without the option, or null if it does not have it. */
function without(given: readonly string[], option: Option): readonly string[] | null {
  const at = given.findIndex((word) => [option.long, option.short].includes(word));
  return at < 0 ? null : given.toSpliced(at, takesValue(option) ? 2 : 1);
}

/** The option with this value, in one of its spellings. */
function written(option: Option, value: string | undefined, pick: Choose): readonly string[] {
  if (value === undefined) return [pick([option.long!, option.short ?? option.long!])];
  const attached = [`${option.long}=${value}`];
  return option.variadic ? attached : pick([attached, [option.short ?? option.long!, value]]);
}

function valueFor(name: string, option: Option, pick: Choose): string | undefined {
  if (!takesValue(option)) return undefined;
  const placeholder = /[<[].*/.exec(option.flags)![0];
  const listed = values[`${name} ${option.long}`] ?? values[option.long!] ?? values[placeholder];
  const choices = listed ?? option.argChoices?.filter((one) => one !== option.defaultValue) ?? ["x", "y-2"];
  return pick(choices).replace("SERVER", new URL(process.env["ROLLCALL_SERVER"]!).host);
}

function hasReason(reasons: object, line: string, option: Option): boolean {
  return Object.keys(reasons).some((key) => {
    const [start = "", long] = key.split(/ ?\.\.\. /);
    return long === option.long && `${line} `.startsWith(start);
  });
}

/** What breaks the rule, for these commands. */
async function faultsOf(names: readonly string[], seed: number): Promise<readonly string[]> {
  const random = seededRandom(seed);
  const pick: Choose = (choices) => choices[Math.floor(random() * choices.length)]!;
  const faults: string[] = [];
  vi.spyOn(tls, "setDefaultCACertificates").mockImplementation(() => void tape.handOver(undefined, "a CA"));
  let world = await aLinkedWorld();
  for (const name of names) {
    const [command, words] = [commands.get(name)!, name.split(" ")];
    const neverUsed = new Set(command.options.filter((one) => !hasReason(provedElsewhere, name, one)));
    for (const example of [...examples[name]!, ...(moreExamples[name] ?? [])]) {
      const given = example.replaceAll("@", "").split(" ").filter(Boolean);
      const line = [...words, ...given].join(" ");
      const writes = writesOf(world);
      await outcomeOf(world, [...words, ...given], "record");
      const replay = (args: readonly string[]) => outcomeOf(world, [...words, ...args], "replay");
      const plain = await replay(given);
      if (plain.status === 2) faults.push(`${line} is wrong usage: ${plain.noted}`);
      // Otherwise any option would seem to have an effect.
      expect.soft((await replay(given)).all, line).toBe(plain.all);

      for (const option of optionsOf(command)) {
        const rest = without(given, option);
        const args = rest ?? [...written(option, valueFor(name, option, pick), pick), ...given];
        const { status, all } = await replay(args);
        if (all !== plain.all && (status !== 2 || rest !== null)) neverUsed.delete(option);
        const isHeld = option.long === "--no-headings" && !/^[A-Z ]+\t/m.test(plain.printed);
        // A command that fails prints no result.
        const isIdle = option.long === "--output" && plain.status !== 0 && plain.printed === "";
        if (
          all === plain.all &&
          !isHeld &&
          !isIdle &&
          !hasReason({ ...heldAlready, ...provedElsewhere }, line, option)
        )
          faults.push(`${line} drops ${option.long}`);

        if (!takesValue(option) || example !== examples[name]![0]) continue;
        const empty = await replay([...written(option, "", pick), ...(rest ?? given)]);
        // It asks for no token.
        const isMeant = option.long === "--token" && empty.all !== plain.all;
        const isRefused = /is empty|'' is invalid|cannot be used with|no effect|takes no/.test(empty.noted);
        if (!isMeant && (empty.status !== 2 || !isRefused || tape.events.length > 0))
          faults.push(`${line} takes an empty ${option.long}`);
      }
      if (writesOf(world) > writes) world = await aLinkedWorld(world);
    }
    for (const { long } of neverUsed) faults.push(`No example of ${name} shows an effect of ${long}`);
  }
  return faults;
}

test.for(seedsFor("options"))(
  "every option of every command has an effect or is refused, and an empty one is refused (seed %i) (long)",
  { timeout: 300_000 },
  async (seed, context) => {
    needs(context, "openssl");
    // Only the scripts of `completion` call it, with the words of another command.
    const names = [...commands.keys()].filter((name) => name !== "complete");
    expect(await faultsOf(names, seed)).toEqual([]);
  },
);

test("every exception is about an option that exists, and a test that it names uses the option", () => {
  const unknown = Object.keys({ ...heldAlready, ...provedElsewhere }).filter((key) => {
    const [start = "", long] = key.split(/ ?\.\.\. /);
    const named = [...commands].filter(([name]) => start.startsWith(name) || name.startsWith(start));
    return !named.some(([, command]) => optionsOf(command).some((option) => option.long === long));
  });
  expect(unknown).toEqual([]);
  for (const [key, file] of Object.entries(provedElsewhere))
    expect(readFileSync(new URL(`../${file}`, import.meta.url), "utf8"), key).toContain(
      key.replace(/.* /, "").replace("--output", '"-o"'),
    );
});

test.for([
  ["keys put", "ifRevision", "keys put etcd /a 2 drops --if-revision"],
  ["holds end", "namespace", "holds end drops --namespace"],
] as const)("the property catches a planted bug: %s loses its %s", async ([name, lost, fault], context) => {
  needs(context, "openssl");
  const set = Reflect.get(Command.prototype, "setOptionValueWithSource");
  vi.spyOn(Command.prototype, "setOptionValueWithSource").mockImplementation(function (
    this: Command,
    ...given
  ) {
    return given[0] === lost && given[2] === "cli" ? this : set.apply(this, given);
  });
  expect(await faultsOf([name], 1)).toContain(fault);
});

test("the property catches a planted bug: an empty prefix is taken", async (context) => {
  needs(context, "openssl");
  Object.assign(mayBeEmpty, { "links run --keys": "It means all." });
  onTestFinished(() => void Reflect.deleteProperty(mayBeEmpty, "links run --keys"));
  expect(await faultsOf(["links run"], 1)).toEqual([expect.stringContaining("takes an empty --keys")]);
});
