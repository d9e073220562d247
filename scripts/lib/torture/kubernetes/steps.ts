/** What happens to the chart in its first month. The repairs are the recipes of src/manual/kubernetes.md. */

import { previousRelease } from "../../../../test/release/releases.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { patience, type Release } from "./release.ts";
import { timeOfDay, type Cost } from "./report.ts";

interface Step {
  readonly title: string;
  readonly cost: Cost;
  readonly run: (release: Release) => Promise<void>;
}

export const fromPrevious = `from-${previousRelease}`;

export const steps: Readonly<Record<string, Step>> = {
  [fromPrevious]: {
    title: `Upgrade from release ${previousRelease} and its chart`,
    cost: "nothing",
    async run(release) {
      await upgradeAndRollBack(release);
      await upgradeAllButOne(release);
      await release.upgrade("partition=0");
      await release.untilRolledOut();
      await expectOldPods(release, []);
    },
  },
  upgrade: {
    title: "Replace all pods with helm upgrade",
    cost: "nothing",
    async run(release) {
      for (let round = 1; round <= release.plan.count; round += 1) {
        say(`upgrade ${round}`);
        await release.upgrade(`podAnnotations.upgrade=number-${round}`);
        await release.untilRolledOut();
      }
    },
  },
  evict: {
    title: "Evict each pod as soon as the disruption budget allows",
    cost: "nothing",
    async run(release) {
      for (let round = 1; round <= release.plan.count; round += 1) {
        for (const pod of release.pods) await replace(release, [pod], () => evict(release, pod));
      }
    },
  },
  "delete-all": {
    title: "Delete all pods at once",
    cost: "requests",
    async run(release) {
      // kubectl's own wait can miss a deletion, when the StatefulSet creates a pod of the same name at once.
      await replace(release, release.pods, () =>
        release.namespace.kubectl("delete", "pod", ...release.pods, "--wait=false"),
      );
    },
  },
  "lose-volume": {
    title: "Delete the leader's volume, and admit its new pod",
    cost: "requests",
    async run(release) {
      const leader = await waitFor(async () => (await release.status()).leader, {
        what: "a leader",
        ...patience,
      });
      await release.namespace.kubectl("delete", `pvc/data-${leader}`, `pod/${leader}`, "--timeout=5m");
      say(`deleted the volume of ${leader}`);
      await release.plugin("admit");
    },
  },
  grow: {
    title: "Grow to five voters",
    cost: "nothing",
    async run(release) {
      release.members = 5;
      await release.upgrade("members=5");
      await release.plugin("admit");
    },
  },
  restore: {
    title: "Restore a scheduled backup",
    cost: "recent state",
    async run(release) {
      // Only from this step on: on a node with all members, such frequent backups take the CPU that writes need.
      await release.upgrade("environment.ROLLCALL_BACKUP_INTERVAL_MS=30000");
      await release.untilRolledOut();
      const { clusterId } = await release.status();
      const backup = await nextBackup(release);
      say(`restoring ${backup}`);
      await release.plugin("restore", backup);
      if ((await release.status()).clusterId === clusterId)
        throw new Error("The restore made no new cluster.");
    },
  },
};

export function say(event: string): void {
  console.log(`  ${timeOfDay()} ${event}`);
}

async function upgradeAllButOne(release: Release): Promise<void> {
  await release.upgrade(`image=${release.plan.image}`, "partition=1");
  await release.untilRolledOut();
  await expectOldPods(release, ["rollcall-0"]);
}

async function upgradeAndRollBack(release: Release): Promise<void> {
  for (const pod of release.pods) await release.plugin("run", "wait", "can-stop", pod);
  if ((await release.plugin("run", "backup", "-")) === "") throw new Error("The backup is empty.");
  await upgradeAllButOne(release);
  say("rolling back");
  await release.namespace.helm("rollback", "rollcall");
  await release.untilRolledOut();
  await expectOldPods(release, release.pods);
}

async function expectOldPods({ namespace, pods, plan }: Release, expected: readonly string[]): Promise<void> {
  const output = "--output=jsonpath={.items[*].spec.containers[0].image}";
  const images = (await namespace.kubectl("get", "pod", ...pods, output)).trim().split(" ");
  const old = pods.filter((_, i) => images[i] !== plan.image);
  if (old.join() !== expected.join())
    throw new Error(`The pods with the old image are [${old.join()}], and should be [${expected.join()}].`);
}

/** A backup that has all writes so far. A member's first new backup may have begun already, so this is its second. */
async function nextBackup(release: Release): Promise<string> {
  let before: readonly string[] | undefined;
  const second = async (): Promise<string | undefined> => {
    const names = (await release.plugin("backups")).split("\n");
    const old = (before ??= names);
    return names.filter((name) => name.startsWith("rollcall-1-") && !old.includes(name))[1];
  };
  return waitFor(second, { what: "a scheduled backup", ...patience, everyMs: 10_000 });
}

/** Calls `remove`, and waits until each name belongs to a new pod. That pod need not be ready. */
async function replace(
  { namespace }: Release,
  names: readonly string[],
  remove: () => Promise<unknown>,
): Promise<void> {
  const uidOf = (name: string): Promise<string> =>
    namespace.kubectl("get", "pod", name, "--output=jsonpath={.metadata.uid}");
  const old = await Promise.all(names.map(uidOf));
  await remove();
  for (const name of names)
    await waitFor(async () => !old.includes(await uidOf(name)), { what: `${name} is replaced`, ...patience });
}

async function evict({ namespace }: Release, name: string): Promise<void> {
  const eviction = JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name } });
  const path = `/api/v1/namespaces/${namespace.name}/pods/${name}/eviction`;
  const isEvicted = async (): Promise<string> => {
    await namespace.kubectl(
      "wait",
      "poddisruptionbudget/rollcall",
      "--for=jsonpath={.status.disruptionsAllowed}=1",
    );
    return namespace.send(eviction, "create", `--raw=${path}`, "--filename=-");
  };
  await waitFor(isEvicted, { what: `${name} is evicted`, ...patience });
  say(`evicted ${name}`);
}
