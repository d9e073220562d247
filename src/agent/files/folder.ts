/** Reads Consul's configuration: the settings, services and checks of all files. It runs nothing. */

import { lstatSync, readdirSync, readFileSync, readlinkSync, statSync, type Stats } from "node:fs";
import { join } from "node:path";
import { decodeText } from "../../base/text/decode-text.ts";
import { printableLine } from "../../base/lib/printable.ts";
import { finish, type Steps } from "../../base/lib/steps.ts";
import { isWildcardAddress } from "../../protocols/consul/translation/definition-fields.ts";
import { preview } from "../../serving/input/invalid.ts";
import type { Settings } from "./contract.ts";
import {
  faultOfChecks,
  kindsOf,
  machineLimits,
  readCheck,
  readService,
  type DefinedCheck,
  type DefinedService,
} from "./definitions.ts";
import { parseHcl } from "./hcl.ts";
import { parseJsonTree } from "./json.ts";
import { fieldsOf, list } from "./readers.ts";
import { addSetting, definitionKeys, settle, type GivenSettings } from "./settings.ts";
import { Counter, Fault, type Note } from "./tree.ts";

export interface ConfigurationSource {
  /** Folders and files. */
  readonly paths: readonly string[];
  /** By a flag. A file can allow them too. */
  readonly allowsScripts: boolean;
}

type InFile<Defined> = Defined & { readonly file: string };

export interface Configuration {
  readonly source: ConfigurationSource;
  readonly files: readonly string[];
  readonly settings: Settings;
  readonly services: readonly InFile<Omit<DefinedService, "checks">>[];
  /** Of the services and of the node. */
  readonly checks: readonly InFile<DefinedCheck>[];
  /** These fail `validate`. A running agent only warns, because it can work with the rest. One line each. */
  readonly mistakes: readonly string[];
  /** What is ignored, or may not do what was meant. One line each. */
  readonly notes: readonly string[];
}

/** Its message has a line `FILE:LINE: what is wrong` for each fault. */
export class ConfigurationError extends Error {}

const fileBytesMax = 1024 * 1024;
/** A file with 1,000 services and 4,000 checks has half of each. */
const fileCounts = { values: 100_000, objects: 12_000 };
const linesMax = 50;

/** Throws `ConfigurationError`. */
export function readConfiguration(source: ConfigurationSource): Configuration {
  return finish(readInSteps(source));
}

/** A step for each file, so that a running agent can send its heartbeats in between. */
export function* readInSteps(source: ConfigurationSource): Steps<Configuration> {
  const reading = new Reading();
  for (const path of source.paths) yield* reading.addPath(path);
  return reading.finish(source);
}

class Reading {
  readonly #files: string[] = [];
  readonly #settings: GivenSettings = new Map();
  readonly #services: InFile<DefinedService>[] = [];
  readonly #checks: InFile<DefinedCheck>[] = [];
  readonly #faults: string[] = [];
  readonly #mistakes: string[] = [];
  readonly #notes: string[] = [];
  #bytes = 0;

  *addPath(path: string): Steps<void> {
    for (const file of this.#attempt(path, () => this.#filesAt(path)) ?? []) {
      this.#attempt(file, () => this.#addFile(file));
      yield;
    }
  }

  #filesAt(path: string): string[] {
    if (!statOf(path).isDirectory()) return [path];
    const files = [];
    for (const name of readdirSync(path).toSorted()) {
      const file = join(path, name);
      // Emacs and macOS leave these beside a file.
      if (/^\.[#_]/.test(name)) continue;
      if (/\.(?:json|hcl)$/.test(name)) files.push(file);
      else if (/\.(?:json|hcl|ya?ml)(?:\.txt)?$/i.test(name))
        this.#notes.push(`${file}: skipped, because its name does not end in .json or .hcl`);
    }
    return files;
  }

  #addFile(file: string): void {
    const stats = statOf(file);
    if (stats.isDirectory()) return;
    if (!stats.isFile()) throw new Error("it is not a regular file");
    if (stats.size > fileBytesMax) throw new Error("it is larger than 1 MiB");
    this.#bytes += stats.size;
    if (this.#bytes > machineLimits.chars) throw new Error("the files together are larger than 8 MiB");
    this.#files.push(file);
    const content = decodeText(readFileSync(file));
    const note: Note = (line, text) => this.#notes.push(`${file}:${line}: ${text}`);
    if (content.trim() === "") return note(1, "this file is empty");
    const parse = file.endsWith(".json") ? parseJsonTree : parseHcl;
    const fields = fieldsOf([parse(content, note, new Counter(fileCounts))], "the file");
    // With the same id, `service` wins over `services`, as in Consul.
    const { false: first = [], true: last = [] } = Object.groupBy(
      fields,
      ([key]) => `${/^(?:service|check)$/i.test(key)}` as const,
    );
    for (const [key, value] of [...first, ...last])
      this.#attempt(file, () => {
        const name = key.toLowerCase();
        if (!definitionKeys.includes(name)) addSetting(this.#settings, file, key, value);
        else if (name.startsWith("check"))
          for (const check of list(readCheck)([value], key, "file")) this.#checks.push({ ...check, file });
        else
          for (const service of list(readService)([value], key, "file"))
            this.#addService({ ...service, file });
      });
  }

  #addService(service: InFile<DefinedService>): void {
    const { body } = service;
    if (body.Name !== body.Name.trim())
      this.#notes.push(`${placeOf(service)}: the name ${preview(body.Name)} begins or ends with a space`);
    const isWildcard = isWildcardAddress(body.Address);
    if (isWildcard)
      this.#notes.push(
        `${placeOf(service)}: no client can reach ${body.Address}, so the address of the node is used`,
      );
    this.#services.push(isWildcard ? { ...service, body: { ...body, Address: "" } } : service);
  }

  /** Goes on after a fault, so that one run shows all files that need work. */
  #attempt<Result>(file: string, read: () => Result): Result | undefined {
    if (this.#faults.length > linesMax) return undefined;
    try {
      return read();
    } catch (error) {
      const { message } = error as Error;
      this.#faults.push(
        error instanceof Fault ? `${file}:${error.line}: ${message}` : `${file}: cannot be read: ${message}`,
      );
      return undefined;
    }
  }

  finish(source: ConfigurationSource): Configuration {
    const { settings, faults, mistakes, notes } = settle(this.#settings);
    const services = this.#lastOfEach("service", this.#services, ({ body }) => body.ID);
    // As in Consul, a service that is defined again keeps the checks that the later definition does not replace.
    const inServices = this.#services.flatMap(({ checks, file }) =>
      checks.map((check) => ({ ...check, file })),
    );
    const checks = this.#lastOfEach("check", [...inServices, ...this.#checks], ({ fields }) => fields.ID);
    // What seems to be missing may be in a broken file.
    if (this.#faults.length === 0)
      this.#checkWhole(services, checks, source.allowsScripts || settings.allowsScripts === true);
    const all = [...this.#faults, ...faults];
    if (all.length > 0) throw new ConfigurationError(firstLines(all).join("\n"));
    return {
      source,
      files: this.#files,
      settings,
      services,
      checks,
      mistakes: firstLines([...mistakes, ...this.#mistakes]),
      notes: firstLines([...notes, ...this.#notes]),
    };
  }

  #lastOfEach<Defined extends InFile<{ line: number }>>(
    kind: string,
    all: readonly Defined[],
    idOf: (one: Defined) => string,
  ): Defined[] {
    const last = new Map(all.map((one) => [idOf(one), one]));
    for (const one of all) {
      const winner = last.get(idOf(one))!;
      if (winner !== one)
        this.#notes.push(
          `${placeOf(one)}: the ${kind} ${preview(idOf(one))} is replaced by the one in ${placeOf(winner)}, which has the same id`,
        );
    }
    return [...last.values()];
  }

  #checkWhole(
    services: Configuration["services"],
    checks: Configuration["checks"],
    allowsScripts: boolean,
  ): void {
    const ids = new Set(services.map(({ body }) => body.ID));
    for (const [id, own] of Map.groupBy(checks, ({ fields }) => fields.ServiceID)) {
      const fault =
        id === "" || ids.has(id)
          ? faultOfChecks(own)
          : `service_id is ${preview(id)}, but no file has a service with this id`;
      if (fault !== null) this.#faults.push(`${placeOf(own.at(-1)!)}: ${fault}`);
      else if (id === "" && own.length > machineLimits.checksOfNode)
        this.#mistakes.push(
          `${placeOf(own.at(-1)!)}: a node may have at most ${machineLimits.checksOfNode} checks, so one of them does not count`,
        );
    }
    for (const check of checks) {
      const [kind, ...others] = kindsOf(check.fields);
      if (others.length > 0)
        this.#notes.push(`${placeOf(check)}: this check uses only ${kind}, and not ${others.join(" or ")}`);
      if (kind === "args" && !allowsScripts)
        this.#faults.push(
          `${placeOf(check)}: script checks are off. To allow them, set enable_local_script_checks = true`,
        );
    }
    const excess = services[machineLimits.services] ?? checks[machineLimits.checks];
    if (excess !== undefined)
      this.#faults.push(
        `${placeOf(excess)}: a machine may have at most ${machineLimits.services} services and ${machineLimits.checks} checks`,
      );
  }
}

/** `ls` shows a link without a target, so "no such file" would mislead. */
function statOf(path: string): Stats {
  const stats = statSync(path, { throwIfNoEntry: false }) ?? lstatSync(path);
  if (stats.isSymbolicLink()) throw new Error(`it is a link to ${readlinkSync(path)}, which does not exist`);
  return stats;
}

export function placeOf({ file, line }: InFile<{ line: number }>): string {
  return `${file}:${line}`;
}

function firstLines(lines: readonly string[]): string[] {
  const rest = lines.length > linesMax ? ["and more"] : [];
  return [...lines.slice(0, linesMax).map(printableLine), ...rest];
}
