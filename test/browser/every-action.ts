/** Every dialog of an operator's action. The type of `dialogs` makes a new kind of action name its cases here. */

import type { Locator, Page } from "playwright-core";
import { expect, type TestContext } from "vitest";
import type { Cluster, InstanceJson, ServiceSettings } from "../../src/api/types.ts";
import { consoleHeader } from "../../src/base/lib/anonymous.ts";
import type { ActionKind } from "../../src/console/actions/action.ts";
import type { TestCluster } from "../support/clusters/cluster.ts";
import { openPage } from "./browser.ts";
import { startWithContent } from "./every-page.ts";

/** A service, whose instances a1 and a2 have version v1, and run on a machine of the same name. */
export class Subject {
  readonly cluster: TestCluster;
  readonly name: string;
  /** The member that the dialog of a transfer names. */
  follower = "";

  constructor(cluster: TestCluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  /** `path` is below the service, unless it begins with a slash. As the console, so that no drain waits for this reader. */
  async send<Body>(method: string, path: string, body?: object): Promise<Body> {
    const whole = path.startsWith("/") ? path : `/v1/services/${this.name}/${path}`;
    const member = this.cluster.member("n1");
    const response = await this.cluster.request<Body>(member, method, whole, body, { [consoleHeader]: "1" });
    if (response.status >= 300)
      throw new Error(`${method} ${whole} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  register(id: string, changes: object = {}): Promise<unknown> {
    const instance = { host: this.name, port: Number(id.slice(1)), version: "v1", ttlMs: 3_600_000 };
    return this.send("PUT", `instances/${id}`, { ...instance, ...changes });
  }

  drain(id: string, reason: string): Promise<unknown> {
    return this.send("POST", `instances/${id}/drain`, { reason, waitMs: 0 });
  }

  override(fields: object): Promise<unknown> {
    return this.send("PUT", "instances/a1/override", fields);
  }

  split(v1: number): Promise<unknown> {
    return this.send("PUT", "settings", { trafficSplit: { v1 } });
  }

  async instances(): Promise<readonly InstanceJson[]> {
    return (await this.send<{ instances: InstanceJson[] }>("GET", "instances?status=any")).instances;
  }

  /** Such as "a1 down*3, a2 up, v1=50". */
  async state(): Promise<string> {
    const { leader } = await this.send<Cluster>("GET", "/v1/cluster");
    if (this.follower !== "") return leader === this.follower ? "leads" : "follows";
    const { settings } = await this.send<ServiceSettings>("GET", "settings");
    return [
      ...(await this.instances())
        .map(({ id, status, weight }) => `${id} ${status}${weight === 1 ? "" : `*${weight}`}`)
        .toSorted(),
      ...Object.entries(settings.trafficSplit).map((share) => share.join("=")),
    ].join(", ");
  }
}

type Step = (subject: Subject) => Promise<unknown>;

export interface Case {
  readonly page: "services" | "machines" | "cluster";
  readonly given?: Step;
  /** The button that opens the dialog, and the one that runs the action. */
  readonly opener: string | RegExp;
  readonly button: string;
  readonly fields?: Readonly<Record<string, string>>;
  /** The state after the action. */
  readonly result: string;
  /** What somebody else does while the dialog is open. */
  readonly change: Step;
  /** What the dialog then shows: the present side of a conflict, or the change that it follows. */
  readonly shows: RegExp;
  readonly isConflict?: true;
  readonly resultAfterChange: string;
}

const ofInstance = { page: "services", opener: /^a1/ } as const;
const reason = { "Reason, shown with the instance": "mine" };
const drained: Step = async (subject) => [
  await subject.drain("a1", "deploy"),
  await subject.drain("a2", "deploy"),
];
const weighted: Step = (subject) => subject.override({ weight: 5, reason: "large" });
const takenOut: Step = (subject) => subject.override({ status: "down", reason: "bad disk" });
const deployed: Step = async (subject) => [
  await subject.register("a3"),
  await subject.send("DELETE", "instances/a2"),
];

/** The same case for a version and for a machine. */
function ofGroups(openers: readonly [string, string], rest: Omit<Case, "page" | "opener">): readonly Case[] {
  return [
    { page: "services", opener: openers[0], ...rest },
    { page: "machines", opener: openers[1], ...rest },
  ];
}

const held: Step = async (subject) => {
  await subject.send("PUT", "settings", { protectionMinInstances: 2, protectionMaxExpiredPercent: 0 });
  for (const id of ["a1", "a2"]) await subject.register(id, { ttlMs: 1_000 });
  await expect
    .poll(async () => (await subject.instances()).filter((one) => one.held).length, { timeout: 30_000 })
    .toBe(2);
};

const splitting = {
  page: "services",
  opener: "Split the calls",
  given: (subject) => subject.split(50),
  change: (subject) => subject.split(70),
  shows: /Before: v1=50\s*Now: v1=70/,
  isConflict: true,
} satisfies Partial<Case>;

const dialogs: Readonly<Record<ActionKind, readonly [Case, ...Case[]]>> = {
  drain: [
    {
      ...ofInstance,
      button: "Drain",
      fields: { "Reason (optional)": "mine" },
      result: "a1 draining, a2 up",
      change: (subject) => subject.send("DELETE", "instances/a2"),
      shows: /will have no instance that is up/,
      resultAfterChange: "a1 draining",
    },
    ...ofGroups(["Drain version v1", "Drain the machine"], {
      button: "Drain",
      fields: { "Reason (optional)": "mine" },
      result: "a1 draining, a2 draining",
      change: deployed,
      shows: /\/a1, \S+\/a3/,
      resultAfterChange: "a1 draining, a3 draining",
    }),
  ],
  wait: [
    {
      ...ofInstance,
      given: drained,
      button: "Wait for consumers",
      result: "a1 draining, a2 draining",
      change: weighted,
      shows: /large/,
      resultAfterChange: "a1 draining*5, a2 draining",
    },
    ...ofGroups(["Wait for consumers of version v1", "Wait for consumers"], {
      given: drained,
      button: "Wait for consumers",
      result: "a1 draining, a2 draining",
      change: (subject) => subject.send("DELETE", "instances/a2"),
      shows: /\/a1(?!,)\s*The same/,
      resultAfterChange: "a1 draining",
    }),
  ],
  undrain: [
    {
      ...ofInstance,
      given: drained,
      button: "Undrain",
      result: "a1 up, a2 draining",
      change: async (subject) => [
        await subject.send("DELETE", "instances/a1/drain"),
        await subject.drain("a1", "corrupt queue"),
      ],
      shows: /Before: drained: deploy\s*Now: drained: corrupt queue/,
      isConflict: true,
      resultAfterChange: "a1 up, a2 draining",
    },
    ...ofGroups(["Undrain version v1", "Undrain the machine"], {
      given: (subject) => subject.drain("a1", "deploy"),
      button: "Undrain",
      result: "a1 up, a2 up",
      change: (subject) => subject.drain("a2", "corrupt queue"),
      shows: /a2\s*Before: none\s*Now: drained: corrupt queue/,
      isConflict: true,
      resultAfterChange: "a1 up, a2 up",
    }),
  ],
  takeOut: [
    {
      ...ofInstance,
      given: weighted,
      button: "Take out of service",
      fields: reason,
      result: "a1 down*5, a2 up",
      change: (subject) => subject.override({ weight: 2, reason: "slow" }),
      shows: /Before: weight 5 \(large\)\s*Now: weight 2 \(slow\)/,
      isConflict: true,
      resultAfterChange: "a1 down*2, a2 up",
    },
  ],
  changeWeight: [
    {
      ...ofInstance,
      button: "Change weight",
      fields: { Weight: "3", ...reason },
      result: "a1 up*3, a2 up",
      change: takenOut,
      shows: /Before: none\s*Now: status down \(bad disk\)/,
      isConflict: true,
      resultAfterChange: "a1 down*3, a2 up",
    },
  ],
  endOverride: [
    {
      ...ofInstance,
      given: weighted,
      button: "End the override",
      result: "a1 up, a2 up",
      change: takenOut,
      shows: /Before: weight 5 \(large\)\s*Now: status down \(bad disk\)/,
      isConflict: true,
      resultAfterChange: "a1 up, a2 up",
    },
  ],
  deregister: [
    {
      ...ofInstance,
      button: "Deregister",
      result: "a2 up",
      change: (subject) => subject.register("a1", { port: 99, session: "next" }),
      shows: /Before: the process at \S+:1 .*\s*Now: the process at \S+:99/,
      isConflict: true,
      resultAfterChange: "a2 up",
    },
  ],
  release: [
    {
      ...ofInstance,
      given: held,
      button: "Release",
      result: "a2 up",
      change: weighted,
      shows: /large/,
      resultAfterChange: "a2 up",
    },
    {
      page: "services",
      opener: "Release 2 held instances",
      given: held,
      button: "Release",
      result: "",
      change: (subject) => subject.register("a2"),
      shows: /this held instance/,
      resultAfterChange: "a2 up",
    },
  ],
  split: [
    {
      ...splitting,
      button: "Split the calls",
      fields: { "Percentage for version v1": "60" },
      result: "a1 up, a2 up, v1=60",
      resultAfterChange: "a1 up, a2 up, v1=60",
    },
  ],
  endSplit: [
    { ...splitting, button: "End the split", result: "a1 up, a2 up", resultAfterChange: "a1 up, a2 up" },
  ],
  transfer: [
    {
      page: "cluster",
      // The first button is that of the first follower.
      given: async (subject) => {
        await subject.send("POST", "/v1/cluster/leader", { to: "n1" });
        subject.follower = "n2";
      },
      opener: /^Make.* leader/,
      button: "Make n2 leader",
      result: "leads",
      change: (subject) => subject.send("POST", "/v1/cluster/leader", { to: "n3" }),
      shows: /n3 leads now/,
      resultAfterChange: "leads",
    },
  ],
};

export interface Scene extends Case {
  readonly subject: Subject;
  readonly tab: Page;
  readonly dialog: Locator;
  readonly submit: Locator;
  readonly status: Locator;
}

/** The sizes of cluster that `forEveryDialog` must be called with. Only a transfer needs several members. */
export const clusterSizes = [1, 3] as const;

/** Each case with the name of its service. */
type NamedCases = readonly (readonly [string, Case])[];

function casesFor(size: number): NamedCases {
  return Object.entries(dialogs)
    .flatMap(([kind, cases]) => cases.map((one, i) => [`${kind.toLowerCase()}-${i}`, one] as const))
    .filter(([, { page }]) => (page === "cluster") === size > 1);
}

/** Registers what the case needs, and shows its page in a tab that has logged in. */
async function stage(tab: Page, subject: Subject, one: Case): Promise<Scene> {
  for (const id of ["a1", "a2"]) await subject.register(id);
  await one.given?.(subject);
  const url = subject.cluster.member("n1").clientUrl;
  const hasPage = tab.url().startsWith(url);
  await tab.goto(`${url}/#/${one.page}${one.page === "cluster" ? "" : `/default/${subject.name}`}`);
  // So that the page has all that was given.
  if (hasPage) await tab.reload();
  const dialog = tab.getByRole("dialog");
  const submit = dialog.getByRole("button", { name: one.button, exact: true });
  return { ...one, subject, tab, dialog, submit, status: dialog.getByRole("status") };
}

type Play = (scene: Scene) => Promise<void>;

/** A failure names the case, and what its page shows. */
function perform(scene: Scene, play: Play): Promise<void> {
  return play(scene).catch(async (cause: unknown) => {
    const shown = await scene.tab.locator("body").innerText();
    throw new Error(`${scene.subject.name} failed, with the page: ${shown}`, { cause });
  });
}

async function openLoggedIn(test: TestContext, secret: string): Promise<Page> {
  const tab = await openPage(test, { mayFail: true });
  await tab.addInitScript(`sessionStorage.setItem("rollcall-token", "${secret}")`);
  return tab;
}

/** Calls `play` at the page of each case, one after the other. */
export async function forEveryDialog(test: TestContext, size: number, play: Play): Promise<void> {
  const { cluster, secret } = await startWithContent(size);
  const tab = await openLoggedIn(test, secret);
  for (const [name, one] of casesFor(size))
    await perform(await stage(tab, new Subject(cluster, name), one), play);
}

/** With many more open tabs, a slow machine lets the pages' own requests time out. */
const tabsMax = 5;

/** All cases, in groups that can be open at once. */
export function groupsFor(size: number): readonly { readonly names: string; readonly cases: NamedCases }[] {
  const all = casesFor(size);
  return Array.from({ length: Math.ceil(all.length / tabsMax) }, (_, i) => {
    const cases = all.slice(i * tabsMax, (i + 1) * tabsMax);
    return { names: `${cases[0]![0]} to ${cases.at(-1)![0]}`, cases };
  });
}

/** A tab for each case, so that one failure of the cluster serves all. `inAll` calls `play` in all tabs at once. */
export async function openCases(test: TestContext, size: number, cases: NamedCases) {
  const { cluster, secret } = await startWithContent(size);
  const scenes = await Promise.all(
    cases.map(async ([name, one]) =>
      stage(await openLoggedIn(test, secret), new Subject(cluster, name), one),
    ),
  );
  return { cluster, inAll: (play: Play) => Promise.all(scenes.map((scene) => perform(scene, play))) };
}

/** Opens the dialog and fills it in, so that only the last click is missing. */
export async function prepare({ tab, dialog, opener, button, fields = {}, submit }: Scene): Promise<void> {
  await tab.getByRole("button", { name: opener, exact: true }).first().click();
  await dialog.waitFor();
  // The radio button itself is invisible, and one pixel wide.
  const choice = dialog.locator("label", { has: tab.getByRole("radio", { name: button, exact: true }) });
  if ((await choice.count()) > 0) await choice.click();
  for (const [label, text] of Object.entries(fields))
    await dialog.getByLabel(label, { exact: true }).fill(text);
  await submit.waitFor();
}

/** The condition of the request that the dialog shows; undefined if it has none. */
export async function conditionIn(dialog: Locator): Promise<string | undefined> {
  return /ifRevision=\d+|"ifTrafficSplit":\{[^}]*\}/.exec((await dialog.textContent()) ?? "")?.[0];
}

/** The member refuses a request with a condition until the page has heard of the last change. */
export async function untilConditionIsNew(dialog: Locator, old: string | undefined): Promise<void> {
  if (old === undefined) return;
  await expect.poll(() => conditionIn(dialog), { timeout: 30_000 }).not.toBe(old);
}
