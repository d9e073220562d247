import { InvalidArgumentError, Option, type Command } from "commander";
import { rollcall } from "../../base/lib/own-command.ts";
import { defaultSettings } from "../../links/settings.ts";
import { collect, duration, numberBetween, listenAddress } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { acknowledge, clearAcknowledged } from "../links/link-acknowledge.ts";
import type { CredentialOptions, RemoveOptions, RunOptions, SettleOptions } from "../links/link-process.ts";
import type { ReverseOptions } from "../links/link-reverse.ts";
import { showLink, showLinks } from "../links/link-status.ts";
import { refuseTyped } from "../unused-options.ts";

/** Loads the adapters, which `links status` does not need. */
const processes = () => import("../links/link-process.ts");

export function define(link: Command): void {
  link.helpCommand(false);
  const list = link
    .command("list")
    .description("lists the links")
    .action(() => showLinks(contextOf(list)));

  const run = link
    .command("run")
    .argument("<name>", "of the link")
    .argument("<url>", "the other registry, such as consul://10.0.0.5:8500")
    .description("copies instances and keys between this cluster and another registry, until it is stopped")
    .option("--dry-run", "lists what would be copied or skipped, and writes nothing")
    .addOption(
      new Option("--direction <way>", "for instances; in is into this cluster")
        .choices(["both", "in", "out"])
        .default("both"),
    )
    .option("--service <pattern>", "copies only these services; * stands for any text; repeatable", collect)
    .option("--exclude <pattern>", "leaves these services out; repeatable", collect)
    .option("--gateway <url>", "this cluster's port for the same protocol, through which keys are copied")
    .option(
      "--prefix <prefix>",
      "etcd, ZooKeeper: where providers' keys are; repeatable (default: everywhere)",
      collect,
    )
    .option(
      "--keys <prefix>",
      "also copies the persistent keys or configurations with this prefix; repeatable",
      collect,
    )
    .addOption(new Option("--all-keys", "the same for all of them").conflicts("keys"))
    .option("--moved-from <url>", "the URL that the link's registry had before it moved to other hosts")
    .option("--selector <labels>", "Kubernetes: the Services to import", defaultSettings.selector)
    .option("--export <service[=name]>", "Kubernetes: makes this service a Service; repeatable", collect)
    .option("--region <name>", "region: its name, if that is not the name of the link")
    .option(
      "--failover <service=count>",
      "region: used while fewer local instances are up; repeatable",
      collectMinimum,
    )
    .option(
      "--rank <number>",
      "region: failover prefers lower ranks",
      numberBetween(1, 100),
      defaultSettings.rank,
    )
    .addOption(
      new Option("--hold <time>", "how long copies stay after a doubtful list lacks their originals")
        .argParser(duration)
        .default(defaultSettings.holdMs, "5m"),
    )
    .addOption(
      new Option("--poll <time>", "Eureka, Nacos: the pause between two lists")
        .argParser((text) => Math.max(duration(text), 50))
        .default(defaultSettings.pollMs, "2s"),
    )
    .addOption(
      new Option("--metrics-listen <host:port>", "serves /metrics for Prometheus there")
        .argParser(listenAddress)
        .conflicts("dryRun"),
    )
    .addHelpText("after", runHelp)
    .action(async (name: string, url: string, options: RunOptions) => {
      if (options.dryRun !== true) refuseTyped(run, ["output"], "without --dry-run");
      const isNamespaceGiven = run.getOptionValueSourceWithGlobals("namespace") !== "default";
      await (await processes()).run(contextOf(run), name, url, { ...options, isNamespaceGiven });
    });
  addCredentials(run);

  const status = link
    .command("status")
    .argument("[name]")
    .description("says what is left at the old registry of a link; without a name, lists the links")
    .addHelpText(
      "after",
      "\nWith a name, the exit status is 0 if the link is in sync, and has just found nothing left in the whole old registry.",
    )
    .action((name: string | undefined) =>
      name === undefined ? showLinks(contextOf(status)) : showLink(contextOf(status), name),
    );

  const accept = link
    .command("acknowledge")
    .argument("<name>")
    .argument(
      "[keys...]",
      "persistent keys that differ, with their present values (default: all else that is listed)",
    )
    .description("accepts what the link cannot copy now, so that its alert fires only for something new")
    .option("--clear", "withdraws all acknowledgements instead")
    .action((name: string, keys: readonly string[], { clear }: { readonly clear?: true }) => {
      if (clear && keys.length > 0) accept.error("error: give keys or --clear, not both");
      return (clear ? clearAcknowledged : acknowledge)(contextOf(accept), name, keys);
    });

  const reverse = link
    .command("reverse")
    .argument("<name>")
    .description("reverses the direction in which persistent keys are copied, once both sides are equal")
    .addOption(
      new Option(
        "--direction <way>",
        "the new direction, so that a repeat changes nothing; out is from this cluster",
      ).choices(["in", "out"]),
    )
    .option("--partial", "reverses although the other registry has keys that --keys does not cover")
    .option("--force", "reverses without comparing; missing keys are then copied, and different values stay")
    .action(async (name: string, options: ReverseOptions) =>
      (await import("../links/link-reverse.ts")).reverse(contextOf(reverse), name, options),
    );

  const settle = link
    .command("settle")
    .argument("<name>")
    .argument("<keys...>", "as links status shows them")
    .description("makes persistent keys equal that the link reports as different")
    .addOption(
      new Option("--keep <side>", "the side that is right; here is this cluster")
        .choices(["here", "there"])
        .makeOptionMandatory(),
    )
    .option("--prefix", "takes each key as a prefix")
    .option("--delete", "also deletes the keys that the right side lacks")
    .option("--yes", "with --prefix and --delete: deletes even over half of all keys")
    .option("--dry-run", "lists what would change, and writes nothing")
    .action(async (name: string, keys: string[], options: SettleOptions) =>
      (await processes()).settle(contextOf(settle), name, keys, options),
    );
  addCredentials(settle);

  const remove = link
    .command("remove")
    .argument("<name>")
    .description("removes a stopped link and its copies of instances; persistent keys stay")
    .option("--here-only", "does not ask the other registry, for one that is switched off")
    .action(async (name: string, options: RemoveOptions) =>
      (await processes()).remove(contextOf(remove), name, options),
    );
  addCredentials(remove);

  const allow = link
    .command("allow")
    .argument("<name>")
    .description("lets a link that was removed run again, as a new link")
    .action(async (name: string) => (await processes()).allow(contextOf(allow), name));

  const clean = link
    .command("clean")
    .argument("<name>")
    .argument("<mark>", "of the other link, as links status shows it")
    .description("removes the copies that a link of an earlier cluster has left at this link's registry")
    .action(async (name: string, mark: string, options: CredentialOptions) =>
      (await processes()).clean(contextOf(clean), name, mark, options),
    );
  addCredentials(clean);
}

function addCredentials(command: Command): void {
  const options = {
    "remote-user <name>": "the user at the other registry",
    "remote-secret-file <file>": "holds its token or password; or set ROLLCALL_REMOTE_SECRET",
    "remote-ca-file <file>": "the certificate authority of the other registry, in PEM",
    "remote-cert-file <file>": "a client certificate for the other registry, in PEM",
    "remote-key-file <file>": "the key of that certificate",
  };
  for (const [flag, help] of Object.entries(options)) {
    const variable = `ROLLCALL_${flag.split(" ", 1)[0]?.toUpperCase().replaceAll("-", "_")}`;
    command.addOption(new Option(`--${flag}`, help).env(variable));
  }
}

function collectMinimum(
  text: string,
  previous: Readonly<Record<string, number>> = {},
): Readonly<Record<string, number>> {
  const [, service, count] = /^(.+)=([1-9]\d{0,5})$/.exec(text) ?? [];
  if (service === undefined) throw new InvalidArgumentError("It must be SERVICE=COUNT, such as web=2.");
  return { ...previous, [service]: Number(count) };
}

const runHelp = `
The URL begins with consul, eureka, nacos, etcd, zookeeper, kubernetes or rollcall. Add +tls to the scheme for TLS,
and separate several hosts by commas. Run the same command twice: one process works, and one stands by.

  ${rollcall} links run old consul://10.0.0.5:8500
  ${rollcall} links run old etcd://10.0.0.5:2379 --gateway etcd://127.0.0.1:2379
  ${rollcall} links run west rollcall+tls://west1:7401,west2:7401,west3:7401 --failover web=2`;
