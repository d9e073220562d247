// How long each page of the console takes in a large registry, until it shows its data and draws the next frame.

import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { must } from "../../../src/base/lib/assert.ts";
import { launch, program } from "../../../test/browser/chromium.ts";
import { bigMember } from "./big-member.ts";
import { endMembers, untilReady } from "./cluster.ts";
import { reportLimit } from "./verdict.ts";
import { mixed, service } from "./wide/shapes.ts";

const usableMsMax = 1_000;

interface View {
  readonly address: string;
  /** The request that brings its data. */
  readonly data: RegExp;
  /** A text that comes from that data. */
  readonly shows: string | RegExp;
}

/** That of the first instance. */
const machine = "127.1.0.0";
const watch = /\/v1\/watch/;
const anyId = /[0-9a-f]{8}/;

const views: Readonly<Record<string, View>> = {
  services: { address: "", data: watch, shows: "service-1" },
  "a search of the services": { address: "?q=zone:zone-1", data: watch, shows: "service-1" },
  "a service with a fifth of the instances": {
    address: `services/default/${service}`,
    data: watch,
    shows: anyId,
  },
  machines: { address: "machines", data: watch, shows: machine },
  "a machine": { address: `machines/default/${machine}`, data: watch, shows: service },
  history: { address: "history", data: /\/v1\/history/, shows: anyId },
  "the top folder of etcd": { address: "keys/etcd", data: /\/v1\/keys\/etcd/, shows: "leased/" },
  "a folder with all keys of etcd": { address: "keys/etcd?q=all/", data: /\/v1\/keys\/etcd/, shows: anyId },
  "the same in Consul": { address: "keys/consul?q=all/", data: /\/v1\/keys\/consul/, shows: anyId },
  "the same in ZooKeeper": { address: "keys/zookeeper?q=/all/", data: /\/v1\/keys\/zookeeper/, shows: anyId },
  "a search that finds no key": { address: "keys/etcd?q=needle", data: /\/v1\/keys\/etcd/, shows: /^No key/ },
  configurations: { address: "configurations", data: /\/v1\/configurations/, shows: anyId },
  cluster: { address: "cluster", data: /\/v1\/cluster$/, shows: /in term \d+/ },
};

export async function consolePages(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const [instances, rounds] = [Number(options["count"] ?? 10_000), Number(options["rounds"] ?? 3)];
  const browser = await launch(must(program, "Chromium on the PATH"));
  const root = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  const member = await bigMember({ root, instances, commands: mixed(instances, 10 * instances) });
  try {
    member.start();
    await untilReady([member], 200_000);
    console.log(
      `the longest of ${rounds} loads in a new tab, in ms: from the address, and from the first byte of the data`,
    );
    for (const [name, view] of Object.entries(views)) {
      const loads: Load[] = [];
      while (loads.length < rounds) loads.push(await load(browser, member.clientUrl, view));
      const longest = (key: keyof Load): number => Math.round(Math.max(...loads.map((one) => one[key])));
      console.log(
        `  ${name.padEnd(42)}${String(longest("wholeMs")).padStart(6)}${String(longest("afterDataMs")).padStart(6)}`,
      );
      if (longest("afterDataMs") > usableMsMax) reportLimit(`${name} took over ${usableMsMax} ms`);
    }
  } finally {
    await browser.close();
    await endMembers([member]);
  }
}

interface Load {
  readonly wholeMs: number;
  readonly afterDataMs: number;
}

async function load(browser: Browser, url: string, { address, data, shows }: View): Promise<Load> {
  await using page = await browser.newPage({ viewport: { width: 1200, height: 800 } });
  const startMs = performance.now();
  const [dataMs] = await Promise.all([
    page.waitForResponse(data).then(() => performance.now()),
    page.goto(`${url}/#/${address}`),
  ]);
  await page.getByRole("main").getByText(shows).first().waitFor();
  await page.evaluate("new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn)))");
  const endMs = performance.now();
  return { wholeMs: endMs - startMs, afterDataMs: endMs - dataMs };
}
