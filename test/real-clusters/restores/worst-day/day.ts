/** A cluster with all ports open, and the programs that use it. */

import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { steadyLeader, TestCluster } from "../../../support/clusters/cluster.ts";
import { freePortRun } from "../../../support/machine/free-ports.ts";
import { waitFor } from "../../../support/time/wait-for.ts";
import { holders } from "./holders.ts";
import { portNames, type Ports, type Program } from "./program.ts";
import { providers } from "./providers.ts";
import { watchers } from "./watchers.ts";

const stepEveryMs = 250;

export class Day {
  readonly cluster: TestCluster;
  /** The programs that have seen an empty list. */
  readonly emptyLists = new Set<string>();
  readonly #random: () => number;
  readonly #members: Ports[] = [];
  readonly #programs = new Map<string, Program>();
  readonly #lastErrors = new Map<string, unknown>();
  /** The member that the operator uses. */
  operatorAt = 0;
  #version = 1_000;
  #isOver = false;

  private constructor(cluster: TestCluster, random: () => number) {
    this.cluster = cluster;
    this.#random = random;
  }

  static async begin(size: number, random: () => number): Promise<Day> {
    const day = new Day(await TestCluster.prepare({ size, flags: steadyLeader }), random);
    await day.#startMembers();
    for (const [title, start] of Object.entries({ ...providers, ...holders, ...watchers })) {
      const name = title.toLowerCase().replaceAll(" ", "-");
      const sawEmptyList = (): void => void day.emptyLists.add(title);
      day.#programs.set(title, await start({ name, members: day.#members, sawEmptyList }));
    }
    for (const [title, program] of day.#programs) void day.#run(title, program);
    onTestFinished(() => void (day.#isOver = true));
    await day.change(1);
    return day;
  }

  /** Changes about this share of the programs, and waits until they and the cluster have the change. */
  async change(share: number): Promise<void> {
    const version = String((this.#version += 1));
    const at = this.#members[this.operatorAt]!;
    const changing = [...this.#programs]
      .filter(() => this.#random() < share)
      .map(async ([title, program]) => {
        const what = `${title} has version ${version}`;
        await waitFor(async () => (await program.change(version, at)) ?? true, { what });
        const hasIt = async () => program.believed() === version && (await program.actual(at)) === version;
        await waitFor(hasIt, { what, everyMs: stepEveryMs }).catch((cause: unknown) => {
          throw new Error(`Not so: ${what}. Its last error: ${String(this.#lastErrors.get(title))}`, {
            cause,
          });
        });
      });
    await Promise.all(changing);
  }

  /** What is wrong, by the title of the program. */
  async disagreements(): Promise<Record<string, string>> {
    const found = [...this.#programs].map(async ([title, program]) => {
      const believed = program.believed();
      if (believed === null) return [];
      return program.actual(this.#members[this.operatorAt]!).then(
        (actual) =>
          actual === believed
            ? []
            : [[title, `counts on ${believed}, but the cluster has ${actual}`] as const],
        (error: unknown) => [[title, String(error)] as const],
      );
    });
    return Object.fromEntries((await Promise.all(found)).flat());
  }

  async #startMembers(): Promise<void> {
    for (const member of this.cluster.members) {
      const ports: Record<string, number> = { native: Number(new URL(member.clientUrl).port) };
      // Nacos also takes its port + 1000.
      for (const name of portNames) ports[name] = await freePortRun([0, 1_000]);
      this.#members.push(ports as Ports);
      member.start(
        Object.fromEntries(portNames.map((name) => [`${name}-listen`, `127.0.0.1:${ports[name]}`])),
      );
    }
    await this.cluster.ready();
  }

  async #run(title: string, program: Program): Promise<void> {
    const members = this.#members;
    for (let at = Math.floor(this.#random() * members.length); !this.#isOver; await sleep(stepEveryMs)) {
      try {
        await program.step(members[at]!);
      } catch (error) {
        this.#lastErrors.set(title, error);
        at = (at + 1) % members.length;
      }
    }
  }
}
