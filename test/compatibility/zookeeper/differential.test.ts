/** The same random requests to ZooKeeper and to Rollcall must get the same answers and the same events. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import type { JuteReader, JuteWriter } from "../../../src/base/lib/jute.ts";
import { operations } from "../../../src/protocols/zookeeper/operations.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { writeCreate, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { build, startServers } from "../clients.ts";

const runs = Number(process.env["RUNS"] ?? 300);

test("random requests get the answers that ZooKeeper gives", { timeout: 3_600_000 }, async (context) => {
  const [theirPort, { addresses }] = await Promise.all([
    startZooKeeper(context),
    startServers("zookeeper-listen", {
      withoutTokens: "the real server gets the same requests, and has no authentication",
    }),
  ]);
  const ourPort = Number(addresses[0]?.split(":")[1]);
  const seed = Number(process.env["SEED"] ?? 1);
  let run = 0;
  const property = fc.property(requests, async (asked) => {
    run += 1;
    const [theirs, ours] = await Promise.all(
      [theirPort, ourPort].map((port) => answersTo(port, `/run${run}`, asked)),
    );
    expect(ours).toEqual(theirs);
  });
  await fc.assert(property, { seed, numRuns: runs });
});

async function startZooKeeper(context: TestContext): Promise<number> {
  const command = build(context, "zookeeper/server");
  const classes = /-cp '([^']*)'/.exec(command)?.[1] ?? "";
  const [port = 0] = await freePorts(1);
  const folder = mkdtempSync(join(tmpdir(), "rollcall-zookeeper-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const server = "org.apache.zookeeper.server.ZooKeeperServerMain";
  new ShellProcess(
    `java -Dzookeeper.admin.enableServer=false -Dzookeeper.extendedTypesEnabled=false -cp '${classes}' ${server} ${port} ${folder}`,
  );
  const answers = async (): Promise<boolean> => {
    const client = new ZooKeeperClient(port);
    // While it starts, ZooKeeper may forget a client.
    setTimeout(() => client.disconnect(), 1_000);
    return (await client.start()).session.id !== 0n;
  };
  await waitFor(answers, { what: "ZooKeeper answers" });
  return port;
}

// ------------------------------------------------------------------ requests

const writes = ["create", "create2", "delete", "setData", "check"] as const;
const reads = ["exists", "getData", "getChildren", "getChildren2"] as const;

interface Asked {
  readonly operation: (typeof writes)[number] | (typeof reads)[number] | "multi";
  readonly path: string;
  readonly data: string;
  readonly flag: number;
  readonly version: number;
  readonly watch: boolean;
  /** For `multi`. */
  readonly parts: readonly Asked[];
}

const part = {
  path: fc.constantFrom("/a", "/a", "/a/b", "/a/b", "/a/b/c", "/b", ""),
  data: fc.constantFrom("", "x", "y"),
  flag: fc.constantFrom(0, 0, 0, 1, 2, 3),
  version: fc.constantFrom(-1, -1, 0, 1, 2),
  watch: fc.boolean(),
};
const write = fc.record({ operation: fc.constantFrom(...writes), ...part, parts: fc.constant([]) });
const any = fc.record({
  operation: fc.constantFrom(
    ...(["create", "create", "create2", "delete", "setData"] as const),
    ...reads,
    "multi",
  ),
  ...part,
  parts: fc.array(write, { minLength: 1, maxLength: 4 }),
});
const requests: fc.Arbitrary<readonly Asked[]> = fc.array(any, { maxLength: 30 });

function writeRequest(request: JuteWriter, base: string, asked: Asked): JuteWriter {
  const { operation, path, data, flag, version, watch, parts } = asked;
  const full = base + path;
  switch (operation) {
    case "create":
    case "create2":
      return writeCreate(request, full, data, flag);
    case "setData":
      return request.text(full).text(data).int(version);
    case "delete":
    case "check":
      return request.text(full).int(version);
    case "multi":
      for (const one of parts)
        writeRequest(request.int(operations[one.operation]).boolean(false).int(-1), base, one);
      return request.int(-1).boolean(true).int(-1);
    case "exists":
    case "getData":
    case "getChildren":
    case "getChildren2":
      return request.text(full).boolean(watch);
  }
}

// ------------------------------------------------------------------ answers

/** All answers, and the events that came before each of them. Everything is below `base`. */
async function answersTo(port: number, base: string, asked: readonly Asked[]): Promise<readonly unknown[]> {
  const client = await new ZooKeeperClient(port).start(20_000);
  await client.create(base);
  const answers: unknown[] = [];
  for (const one of asked) {
    const answer = await client
      .ask(one.operation, (request) => writeRequest(request, base, one))
      .then((body) => readAnswer(one, body))
      .catch((error: unknown) => String(error));
    answers.push(answer, client.events.splice(0).sort());
  }
  await client.ask("closeSession");
  return answers;
}

function readAnswer({ operation, parts }: Asked, body: JuteReader): unknown {
  switch (operation) {
    case "create":
      return body.text();
    case "create2":
      return [body.text(), readStat(body)];
    case "getData":
      return [body.text(), readStat(body)];
    case "getChildren":
      return body.list(() => body.text()).sort();
    case "getChildren2":
      return [body.list(() => body.text()).sort(), readStat(body)];
    case "exists":
    case "setData":
      return readStat(body);
    case "multi":
      return parts.map((one) => {
        const [kind, , error] = [body.int(), body.boolean(), body.int()];
        return kind === -1 ? [error, body.int()] : withoutChildren(readAnswer(one, body));
      });
    case "delete":
    case "check":
      return null;
  }
}

/** Ours counts the children after all changes of the `multi`. */
function withoutChildren(answer: unknown): unknown {
  return JSON.parse(JSON.stringify(answer), (name, value: unknown) =>
    name === "children" || name === "childrenVersion" ? undefined : value,
  );
}

/** Without revisions, times, and the number of the session. */
function readStat(body: JuteReader): object {
  for (let i = 0; i < 4; i += 1) body.long();
  const [version, childrenVersion, accessVersion] = [body.int(), body.int(), body.int()];
  const isEphemeral = body.long() !== 0n;
  const [dataBytes, children] = [body.int(), body.int()];
  body.long();
  return { version, childrenVersion, accessVersion, isEphemeral, dataBytes, children };
}
