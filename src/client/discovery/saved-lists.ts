/**
 * The last list of each service in a folder, for a process that starts while no member of the registry
 * responds.
 *
 * It only helps, so a folder that cannot be read or written is reported once and costs nothing else.
 */

import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { TrafficSplit, TrafficSplitJson } from "../../base/lib/traffic-split.ts";
import type { Instance } from "../types.ts";

interface Service {
  readonly namespace: string | undefined;
  readonly name: string;
}

interface SavedList {
  /** Milliseconds since 1970. */
  readonly savedAt: number;
  readonly instances: readonly Instance[];
  /** Missing in files of older releases. */
  readonly trafficSplit?: TrafficSplitJson;
}

export class SavedLists {
  readonly #folder: string;
  /** One write at a time, and the newest list last. */
  #writing: Promise<void> = Promise.resolve();
  readonly #waiting = new Map<string, SavedList>();
  #hasWarned = false;

  constructor(folder: string) {
    this.#folder = folder;
  }

  save(service: Service, instances: readonly Instance[], split: TrafficSplit): void {
    const path = this.#pathOf(service);
    const isQueued = this.#waiting.has(path);
    this.#waiting.set(path, { savedAt: Date.now(), instances, trafficSplit: Object.fromEntries(split) });
    if (!isQueued) this.#writing = this.#writing.then(() => this.#write(path));
  }

  /** Undefined when there is none. */
  async load(service: Service): Promise<(SavedList & { readonly ageMs: number }) | undefined> {
    const own = await this.#read(service);
    if (own !== undefined || service.namespace !== "default") return own;
    // Up to release 1.3.0, both lists had one file.
    const ofToken = await this.#read({ ...service, namespace: undefined });
    return ofToken?.instances.every((one) => one?.namespace === "default") === true ? ofToken : undefined;
  }

  async #read(service: Service): ReturnType<SavedLists["load"]> {
    try {
      const saved = JSON.parse(await readFile(this.#pathOf(service), "utf8")) as SavedList;
      if (!Array.isArray(saved.instances)) throw new TypeError("a file is damaged");
      return { ...saved, ageMs: Math.max(0, Date.now() - saved.savedAt) };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") this.#warn("read", error);
      return undefined;
    }
  }

  /** Resolves when everything is written. */
  async close(): Promise<void> {
    await this.#writing;
  }

  #pathOf({ namespace, name }: Service): string {
    // The token's namespace has the files that begin with `default`, whichever it is. No namespace has a tilde.
    const start = namespace === "default" ? "~default" : encodeURIComponent(namespace ?? "default");
    return join(this.#folder, `${start}~${encodeURIComponent(name)}.json`);
  }

  async #write(path: string): Promise<void> {
    const list = this.#waiting.get(path);
    this.#waiting.delete(path);
    try {
      await mkdir(this.#folder, { recursive: true });
      // Renamed into place, so that nobody ever reads half a list. Several processes may share the folder.
      await writeFile(`${path}.${process.pid}`, JSON.stringify(list));
      await rename(`${path}.${process.pid}`, path);
    } catch (error) {
      this.#warn("written", error);
    }
  }

  #warn(what: string, error: unknown): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const text = `the last lists cannot be ${what} in ${this.#folder}: ${String(error)}`;
    process.emitWarning(text, { code: "ROLLCALL_SAVED_LISTS" });
  }
}
