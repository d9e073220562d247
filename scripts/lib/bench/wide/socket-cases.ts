// A request for every operation of ZooKeeper, and DNS queries of every kind.

import { Resolver } from "node:dns/promises";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { operations } from "../../../../src/protocols/zookeeper/operations.ts";
import type { JuteWriter } from "../../../../src/base/lib/jute.ts";
import { flags, writeCreate, ZooKeeperClient } from "../../../../test/support/clients/zookeeper-client.ts";
import type { Case, Ports } from "./case.ts";
import { node, service } from "./shapes.ts";

export function socketCases(ports: Ports): Case[] {
  return [...zooKeeperCases(ports.zookeeper), ...dnsCases(ports.dns)];
}

type Operation = keyof typeof operations;
/** `own`: an ephemeral node of the session. */
type Write = (request: JuteWriter, own: string) => JuteWriter;

function zooKeeperCases(port: number): Case[] {
  /** Sessions that run at once, or that a failure has left open, must not share a node. */
  let sessions = 0;
  const create: Write = (request) => writeCreate(request, "/all/new-", "", flags.sequential);
  const watchAgain: Write = (request) => request.long(1).int(0).int(0).int(1).text("/all").int(0).int(0);
  const inMulti =
    (operation: Operation, write: Write): Write =>
    (request, own) =>
      write(request.int(operations[operation]).boolean(false).int(-1), own).int(-1).boolean(true).int(-1);
  const ofPath: Write = (request) => request.text("/all").boolean(true);
  const writes: Partial<Record<Operation, Write>> = {
    create,
    create2: create,
    createContainer: (request, own) => writeCreate(request, `${own}-container`, "", flags.container),
    delete: (request, own) => request.text(own).int(-1),
    check: (request, own) => request.text(own).int(-1),
    setData: (request) => request.text("/all").text("1").int(-1),
    setAcl: (request) => request.text("/all").int(1).int(31).text("world").text("anyone").int(-1),
    multi: inMulti("create", create),
    multiRead: inMulti("getChildren", ofPath),
    auth: (request) => request.int(0).text("digest").text("a:b"),
    setWatches: watchAgain,
    setWatches2: watchAgain,
    addWatch: (request) => request.text("/all").int(1),
    checkWatches: (request, own) => request.text(own).int(2),
    removeWatches: (request, own) => request.text(own).int(2),
  };
  const asked = (Object.keys(operations) as Operation[]).map((operation): Case => ({
    name: `zookeeper ${operation}`,
    kind: "read",
    run: async () => {
      const client = await new ZooKeeperClient(port).start(60_000);
      try {
        const own = `/all/probe-${(sessions += 1)}`;
        await client.create(own, "", flags.ephemeral);
        await client.data(own, true);
        const write = writes[operation] ?? ofPath;
        return (await client.askForBytes(operation, (request) => write(request, own))).length;
      } finally {
        await client.ask("closeSession").catch(() => {});
        client.disconnect();
      }
    },
  }));
  const commands = ["srvr", "mntr"].map((command): Case => ({
    name: `zookeeper ${command}`,
    kind: "read",
    run: async () => {
      const socket = connect(port, "127.0.0.1");
      socket.write(command);
      return (await buffer(socket)).length;
    },
  }));
  return [...asked, ...commands];
}

function dnsCases(port: number): Case[] {
  const resolver = new Resolver({ tries: 1, timeout: 30_000 });
  resolver.setServers([`127.0.0.1:${port}`]);
  const questions = [
    ["A", `${service}.service.consul`],
    ["SRV", `blue.${service}.service.consul`],
    ["A", `${node}.node.consul`],
    ["NS", "consul"],
  ] as const;
  return questions.map(([type, name]) => ({
    name: `dns ${type} ${name}`,
    kind: "read",
    run: async () => JSON.stringify(await resolver.resolve(name, type)).length,
  }));
}
