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
type Write = (request: JuteWriter) => JuteWriter;

function zooKeeperCases(port: number): Case[] {
  const own = "/all/probe";
  const create: Write = (request) => writeCreate(request, "/all/new-", "", flags.sequential);
  const watchAgain: Write = (request) => request.long(1).int(0).int(0).int(1).text("/all").int(0).int(0);
  const inMulti =
    (operation: Operation, write: Write): Write =>
    (request) =>
      write(request.int(operations[operation]).boolean(false).int(-1)).int(-1).boolean(true).int(-1);
  const ofPath: Write = (request) => request.text("/all").boolean(true);
  const writes: Partial<Record<Operation, Write>> = {
    create,
    create2: create,
    createContainer: (request) => writeCreate(request, "/all/container", "", flags.container),
    delete: (request) => request.text(own).int(-1),
    check: (request) => request.text(own).int(-1),
    setData: (request) => request.text("/all").text("1").int(-1),
    setAcl: (request) => request.text("/all").int(1).int(31).text("world").text("anyone").int(-1),
    multi: inMulti("create", create),
    multiRead: inMulti("getChildren", ofPath),
    auth: (request) => request.int(0).text("digest").text("a:b"),
    setWatches: watchAgain,
    setWatches2: watchAgain,
    addWatch: (request) => request.text("/all").int(1),
    checkWatches: (request) => request.text(own).int(2),
    removeWatches: (request) => request.text(own).int(2),
  };
  const asked = (Object.keys(operations) as Operation[]).map((operation) => ({
    name: `zookeeper ${operation}`,
    isRead: true,
    run: async () => {
      const client = await new ZooKeeperClient(port).start(60_000);
      try {
        await client.create(own, "", flags.ephemeral);
        await client.data(own, true);
        await client.ask(operation, writes[operation] ?? ofPath);
        return 0;
      } finally {
        await client.ask("closeSession").catch(() => {});
        client.disconnect();
      }
    },
  }));
  const commands = ["srvr", "mntr"].map((command) => ({
    name: `zookeeper ${command}`,
    isRead: true,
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
    isRead: true,
    run: async () => JSON.stringify(await resolver.resolve(name, type)).length,
  }));
}
