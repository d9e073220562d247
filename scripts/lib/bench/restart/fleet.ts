// The programs of one measurement, and what they have noticed.

import { createSecureContext } from "node:tls";
import { inParallel } from "../../../../src/client/lib/in-parallel.ts";
import type { Ports } from "../protocols/clients.ts";
import type { Kind, Program, Trouble } from "./program.ts";

/** As many programs provide each service. */
export const perService = 10;
/** How many programs start at a time. */
const starting = 50;

interface List {
  readonly service: string;
  hosts: ReadonlySet<string>;
}

export class Fleet {
  /** The reason of each case. */
  readonly troubles: Record<Trouble, string[]> = {
    "leases given up": [],
    "watches ended for good": [],
    "lists that became stale": [],
  };
  /** The instances that have left a list, and those lists. All programs live until the end. */
  readonly left = { hosts: new Set<string>(), lists: new Set<List>() };
  readonly services: number;
  readonly #kind: Kind;
  readonly #members: readonly Ports[];
  readonly #token: string;
  readonly #secureContext = createSecureContext();
  readonly #programs: Program[] = [];
  readonly #lists: List[] = [];
  /** The hosts that provide each service. */
  readonly #providers = new Map<string, string[]>();
  #size = 0;

  constructor(kind: Kind, members: readonly Ports[], token: string, services: number) {
    this.#kind = kind;
    this.#members = members;
    this.#token = token;
    this.services = services;
  }

  /** Adds programs to the services in turn. All register before the first one follows its services. */
  async add(count: number, followed: number): Promise<void> {
    const first = this.#size;
    this.#size += count;
    const numbers = Array.from({ length: count }, (_, i) => first + i);
    const provide = async (number: number): Promise<Program> => {
      const program = await this.#create(number, followed);
      this.#programs.push(program);
      await program.provide();
      return program;
    };
    const programs = await inParallel(numbers, provide, starting);
    await inParallel(programs, (program) => program.follow(), starting);
  }

  /** Counts the lists that differ from the providers of their service. */
  wrongLists(): number {
    return this.#lists.filter(({ service, hosts }) => {
      const wanted = this.#providers.get(service)!;
      return hosts.size !== wanted.length || !wanted.every((host) => hosts.has(host));
    }).length;
  }

  async close(): Promise<void> {
    await Promise.all(this.#programs.map(async (program) => program.close()));
  }

  #create(number: number, followed: number): Program | Promise<Program> {
    const serviceAt = (offset: number): string => `service${(number + offset) % this.services}`;
    const [service, host] = [serviceAt(0), `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`];
    this.#providers.set(service, [...(this.#providers.get(service) ?? []), host]);
    const lists = Array.from({ length: followed }, (_, i): List => ({
      service: serviceAt(i + 1),
      hosts: new Set(),
    }));
    this.#lists.push(...lists);
    return this.#kind.create({
      number,
      members: shuffled(this.#members),
      token: this.#token,
      secureContext: this.#secureContext,
      service,
      host,
      followed: lists.map((list) => list.service),
      listed: (name, hosts) =>
        this.#listed(
          lists.find((list) => list.service === name)!,
          new Set(hosts),
        ),
      noticed: (what, why) => this.troubles[what].push(why),
    });
  }

  #listed(list: List, hosts: ReadonlySet<string>): void {
    for (const host of list.hosts.difference(hosts)) {
      this.left.hosts.add(host);
      this.left.lists.add(list);
    }
    list.hosts = hosts;
  }
}

function shuffled<T>(items: readonly T[]): T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(Math.floor(Math.random() * rest.length), 1));
}
