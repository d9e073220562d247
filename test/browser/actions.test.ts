// What can happen between the opening of an action's dialog and its end. Each test runs over all of these dialogs.

import type { Locator, Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { expectAccessible, expectShown, useBrowser } from "./browser.ts";
import {
  clusterSizes,
  conditionIn,
  forEveryDialog,
  groupsFor,
  openCases,
  prepare,
  untilConditionIsNew,
  type Scene,
} from "./every-action.ts";
import { checkLayout } from "./layout.ts";

useBrowser();

const patiently = { timeout: 30_000 };

async function expectDone({ status, subject }: Scene, result: string): Promise<void> {
  await expect.poll(() => status.innerText(), patiently).toMatch(/^Done/);
  await expect.poll(() => subject.state(), patiently).toBe(result);
}

async function expectTextKept({ dialog, fields = {} }: Scene): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    expect(await dialog.getByLabel(label, { exact: true }).inputValue()).toBe(text);
}

/** A double click must not confirm the conflict that its first click shows. */
async function expectRefusedOnce(scene: Scene): Promise<void> {
  const { subject, tab, submit, status } = scene;
  const theirs = await subject.state();
  await submit.dblclick();
  await expectShown(status.getByText(/^Nothing was changed/));
  expect(await subject.state()).toBe(theirs);
  await expectTextKept(scene);
  await checkLayout(tab, `conflict-${subject.name}`, "This has changed");
  if (scene.page === "machines") await expectAccessible(tab);
}

/** Presses the key until the element has the focus. */
async function reach(page: Page, target: Locator, key = "Tab"): Promise<void> {
  await target.waitFor();
  for (let presses = 0; (await target.and(page.locator(":focus")).count()) === 0; presses += 1) {
    expect(presses).toBeLessThan(60);
    await page.keyboard.press(key);
  }
}

describe.for(clusterSizes)("with %i members", { timeout: 300_000 }, (size) => {
  test("a dialog follows a change of its object, and replaces another's change only after showing both sides", (context) =>
    forEveryDialog(context, size, async (scene) => {
      const { subject, dialog } = scene;
      await prepare(scene);
      await scene.change(subject);
      await expect.poll(() => dialog.innerText(), patiently).toMatch(scene.shows);
      if (scene.isConflict) await expectRefusedOnce(scene);
      await dialog
        .getByRole("button", {
          name: scene.isConflict ? `${scene.button} anyway` : scene.button,
          exact: true,
        })
        .click();
      await expectDone(scene, scene.resultAfterChange);
    }));

  test("a dialog says that its object has vanished, and keeps the text", (context) =>
    forEveryDialog(context, size, async (scene) => {
      const { subject, tab, submit, status } = scene;
      await prepare(scene);
      if (scene.page === "cluster") {
        await subject.cluster.member(subject.follower).kill();
        await submit.click();
        return expectShown(status.and(tab.locator(".failed")).getByText(/n2.*\.$/));
      }
      for (const id of ["a1", "a2"]) await subject.send("DELETE", `instances/${id}`);
      if (scene.opener === "Split the calls") {
        // A split belongs to the service, and waits for its next instances.
        await tab.getByRole("main").getByText("no instances").first().waitFor();
        await submit.click();
        await expectDone(scene, scene.result.replace(/^a1 up, a2 up(, )?/, ""));
      } else {
        await expectShown(status.getByText(/no longer registered\.$/));
        await submit.waitFor({ state: "detached" });
      }
      await expectTextKept(scene);
    }));

  test("after a lost response the form is there, and a repeat is safe", (context) =>
    forEveryDialog(context, size, async (scene) => {
      const { subject, tab, dialog, submit, status } = scene;
      await prepare(scene);
      const condition = await conditionIn(dialog);
      await tab.route(/\/v1\/(?!watch)/, async (route) => {
        const request = route.request();
        if (request.method() === "GET" && !request.url().includes("/drain")) return route.continue();
        await route.fetch();
        await route.abort();
      });
      await submit.click();
      await expectShown(status.getByText(/It is safe to repeat the action\.|no longer registered\.$/));
      await tab.unrouteAll({ behavior: "wait" });
      await expectTextKept(scene);
      await expect.poll(() => subject.state(), patiently).toBe(scene.result);
      if (!scene.result.includes("a1") && scene.page !== "cluster")
        return expectShown(status.getByText(/no longer registered\.$/));
      await untilConditionIsNew(dialog, condition);
      await submit.click();
      await expectDone(scene, scene.result);
      expect(await dialog.getByRole("list", { name: "Changes" }).count()).toBe(0);
    }));

  test.for(groupsFor(size))(
    "when the member dies, a dialog says so, keeps the text, and works when the member is back: $names",
    async ({ cases }, context) => {
      const { cluster, inAll } = await openCases(context, size, cases);
      const member = cluster.member("n1");
      await inAll(prepare);
      await member.kill();
      await inAll(async ({ dialog, submit, status, opener }) => {
        await expectShown(dialog.getByText(/Old data:/));
        await submit.click();
        // The wait for a version or a machine sends nothing while the page cannot tell which instances it has.
        if (String(opener).startsWith("Wait for consumers"))
          return expectShown(status.getByText(/^This page has old data.* Repeat the action when/));
        await expectShown(status.getByText(/The member does not answer\./));
        expect(await status.innerText()).toContain("It is safe to repeat the action.");
      });
      member.start();
      await cluster.ready();
      await inAll(async (scene) => {
        const { subject, dialog, submit, status } = scene;
        await dialog.getByText(/Old data:/).waitFor({ state: "detached" });
        await expectTextKept(scene);
        await submit.click();
        // The member has lost its records of clients, so a drain must wait for any that may poll.
        await expectShown(status.getByText(/^Done|^Waiting up to .* for unknown consumers/));
        await expect.poll(() => subject.state(), patiently).toBe(scene.result);
      });
    },
  );

  test("an action needs only the keyboard, and the focus is never lost", (context) =>
    forEveryDialog(context, size, async (scene) => {
      const { tab, dialog, submit, opener, button, fields = {} } = scene;
      await reach(tab, tab.getByRole("button", { name: opener, exact: true }).first());
      await tab.keyboard.press("Enter");
      await dialog.waitFor();
      const choice = dialog.getByRole("radio", { name: button, exact: true });
      if ((await choice.count()) > 0) {
        await reach(tab, dialog.getByRole("radio", { checked: true }));
        await reach(tab, choice, "ArrowRight");
      }
      for (const [label, text] of Object.entries(fields)) {
        await reach(tab, dialog.getByLabel(label, { exact: true }));
        await tab.keyboard.press("Control+A");
        await tab.keyboard.type(text);
      }
      await reach(tab, submit);
      await tab.keyboard.press("Enter");
      await expectDone(scene, scene.result);
      await expectShown(dialog.getByRole("button", { name: "Close" }).and(tab.locator(":focus")));
      await tab.keyboard.press("Escape");
      await dialog.waitFor({ state: "detached" });
      await expectShown(tab.locator("main:focus, main :focus"));
    }));
});
