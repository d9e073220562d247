import type { Command } from "commander";
import { holdsInWords } from "../../api/diagnosis/holds.ts";
import { flagFor } from "../../api/diagnosis/service.ts";
import type { InstanceJson, Json } from "../../api/types.ts";
import { releasedMax } from "../../base/lib/hold-causes.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { readName, writeInstance, writeName } from "../../base/lib/written-names.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { serviceAndId } from "../instances/instance-arguments.ts";
import { instancesOf, mustKnowService } from "../requests/registry.ts";

const changes = {
  end: "releases the held instances of all teams, also those under mass-expiry protection",
  off: "ends the present holds, and begins no new ones",
  on: "allows holds again",
};

export function define(holds: Command): void {
  holds.helpCommand(false).addHelpText("after", help);
  const print = (command: Command, found: Json<"holds">, done = ""): void =>
    contextOf(command).printDone(
      done + holdsInWords(found),
      found,
      found.holds.map(({ cause }) => cause),
    );

  const show = holds
    .command("show", { isDefault: true })
    .description("says where expiry is held, why, and until when")
    .action(async () => print(show, await contextOf(show).api.get<Json<"holds">>("/v1/holds")));

  const release = holds
    .command("release")
    .description("lets the held instances of one service expire now")
    .argument("<service>", "or SERVICE/ID, for only this instance")
    .argument("[id...]", "only these instances (default: all that are held)")
    .action((first: string, others: readonly string[]) => {
      const { service, id } = serviceAndId(first, others[0]);
      const ids = id === undefined ? [] : [id, ...others.slice(1).map(readName)];
      return releaseHeld(contextOf(release), service, ids);
    });

  for (const [change, description] of Object.entries(changes)) {
    const command = holds.command(change).description(description);
    command.action(async () => {
      const after = await contextOf(command).api.write<Json<"holds">>("POST", `/v1/holds/${change}`);
      print(command, after, change === "end" ? "Overdue instances expire now. " : "");
    });
  }
}

/** Without ids, it releases the instances that are held now. It fails if a wanted instance was not released. */
async function releaseHeld(context: Context, service: string, named: readonly string[]): Promise<void> {
  const { api, namespace } = context;
  const listed = async () => (await instancesOf(api, namespace, service)).instances;
  const ids =
    named.length > 0 ? [...new Set(named)] : (await listed()).filter(({ held }) => held).map(({ id }) => id);
  if (ids.length === 0) await mustKnowService(api, namespace, service);
  const released = new Set<string>();
  for (let first = 0; first < ids.length; first += releasedMax) {
    const body = { ids: ids.slice(first, first + releasedMax) };
    const path = `${servicePath(namespace, service)}/release`;
    for (const id of (await api.write<Json<"released">>("POST", path, body)).released) released.add(id);
  }
  const done =
    ids.length === 0
      ? `${writeName(service)} has no held instance.`
      : `Released ${counted(released.size, "held instance")} of ${writeName(service)}.`;
  context.printDone(done, { released: [...released] }, [...released].map(writeName));
  if (released.size === ids.length) return;

  const present = new Map((await listed()).map((one) => [one.id, one]));
  // Without ids, an instance that has returned or left meanwhile is no failure.
  const rest = ids.filter((id) => !released.has(id) && (named.length > 0 || present.get(id)?.held));
  if (rest.length === 0) return;
  const lines = rest.map((id) => whyNotReleased(writeInstance({ service, id }), present.get(id)));
  const isListed = rest.some((id) => present.has(id));
  throw new CommandFailure(isListed ? exitCodes.conflict : exitCodes.notFound, lines.join("\n"));
}

function whyNotReleased(name: string, instance: InstanceJson | undefined): string {
  if (instance === undefined) return `${name} is not registered.`;
  const { held, namespace } = instance;
  const state =
    held === undefined ? "is not held" : held.withNode ? "is held with its node" : "is still held";
  return `${name} ${state}. To remove it anyway: ${rollcall} deregister ${name}${flagFor(namespace)}`;
}

const help = `
A hold keeps overdue instances listed for up to five minutes, after trouble of the cluster, or when much of a namespace falls
silent together. To see them: ${rollcall} services -A, then ${rollcall} instances SERVICE

Release instances only if you know that they are dead. That needs the right to write the service. The command end
needs the right to operate all services or the cluster. The commands off and on need the right to operate the cluster.`;
