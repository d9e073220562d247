// What ./scripts/bench runs.

import { parseArgs } from "node:util";
import { NeverError } from "../../../test/support/time/wait-for.ts";
import { agentFleet } from "./agent-fleet.ts";
import { agent } from "./agent.ts";
import { baseline } from "./baseline.ts";
import { checks } from "./checks.ts";
import { consolePages } from "./console-pages.ts";
import { installDelay, snapshotDelay } from "./event-loop-lag.ts";
import { killedProvider } from "./killed-provider/killed-provider.ts";
import { links } from "./links.ts";
import { nacos } from "./nacos.ts";
import { overload } from "./overload.ts";
import { protocols } from "./protocols/protocols.ts";
import { proxy } from "./proxy.ts";
import { reconnect } from "./reconnect/reconnect.ts";
import { restart } from "./restart/restart.ts";
import { failover, fleet, footprint, release, sameClient } from "./same-client.ts";
import { scale } from "./scale/scale.ts";
import { storage } from "./storage.ts";
import { exitStatus, LimitReached, reportLimit, reportWrong } from "./verdict.ts";
import { watchers } from "./watchers.ts";
import { wide } from "./wide/wide.ts";
import { xds } from "./xds.ts";

const help = `Usage: ./scripts/bench [NAME] [options]

Measures real members on this machine. A limit that is reached, such as a slow response or a refusal, is a result: it is
marked with "limit:", and the exit status is 0. The status is 1 for a wrong result, such as a lost change or a crash.
It is 2 if the benchmark could not be run to its end.

  baseline     throughput and latency of registrations, renewals, reads and watches (the default)
                 --seconds N (10)  --clients N (32)
  agents       simulated agents: the processor time of each member, a dead machine, an outage
                 --clients N (2000)  --count SERVICES (20 each)  --seconds N (60)
  agent        memory and processor time of the built package's agent beside Consul's, with an HTTP check for each service.
               Needs consul
                 --count SERVICES (20)  --seconds N (120, of rest before and during the measurement)
  fleet        a running fleet with tokens, in each protocol, beside etcd, ZooKeeper and Consul: CPU, memory, syncs and the
               delay of a change. Needs Linux, Go, those servers, and an open file for each instance and watcher
                 --requests PROTOCOL,... (native,etcd,zookeeper,consul,nacos,eureka)  --etcd PATH (etcd)
                 --count INSTANCES (10000)  --watchers N (1000)  --seconds N (30, of the warm-up and of the measurement)
  release      the working copy beside the last release, in paired rounds. It marks what has become slower. Needs Linux and Go
                 --commit COMMIT (the last release)  --rounds N (7)  --seconds N (1)  --requests PROTOCOL/KIND,...
  checks       instances that three members check over HTTP every 10 s: the processor time of each member
                 --count INSTANCES (10000)  --seconds N (30)
  failover     steady puts at the followers while the leader is killed or falls silent: how many fail, and how long they
               wait, beside etcd, ZooKeeper and Consul. Needs Linux, Go, and those servers
                 --requests SYSTEM,... (rollcall,etcd,zookeeper,consul)  --etcd PATH (etcd)
                 --rounds N (5, deaths of each kind)  --commit COMMIT (the working copy)
  footprint    restart, memory, idle CPU and the delay of a change of the built package, beside etcd, ZooKeeper and Consul.
               Needs Go, and those servers
                 --requests SYSTEM,... (rollcall,etcd,zookeeper,consul)  --etcd PATH (etcd)  --rounds N (5, members killed)
                 --count INSTANCES (10000)  --seconds N (10, of rest before and during each idle measurement)
                 --minutes N (3, of rest before the last one)  --commit COMMIT (the working copy)
  same-client  one client library on the real server and on Rollcall's port for it. Needs Go, and that server
                 --protocol etcd|zookeeper|consul|native (etcd)  --etcd PATH (etcd)
                 native: our API against etcd's
                 --seconds N (5)  --rounds N (3)  --requests KIND@CLIENTS,...
                 ZooKeeper's pipeline@64 is one session with 64 creates in flight
  compare      same-client --protocol native
  protocols    whether register, renew, discover and remove of each protocol cost the same beside many instances and keys
                 --requests PROTOCOL,... (all)  --rounds N (3)  --count INSTANCES (100000)  --members N (1)
                 --seconds N (2, the limit for each kind of request)
                 --shape held (a hold is open, in a service of a tenth of the instances)
  growth       protocols --requests native --count 200000 --members 3
  wide         every request of every protocol, and every command, with TLS and tokens: the member's processor time and its
               longest turn, at a tenth of the size and at the whole, alone and many at once. Needs openssl
                 --count INSTANCES (25000)  --clients N (64)  --rounds N (3)  --requests REGEXP (all)
                 --shape mixed|many|one|large (mixed)
  console      how long each page of the console takes until it is usable, from the click and from its data. Needs Chromium
                 --count INSTANCES (10000, and ten times as many keys in each store)  --rounds N (3)
  links        a link that copies from a second cluster: the first copy, the delay of a change, memory, idle cost
                 --count INSTANCES (10000)  --requests consul,rollcall  --seconds N (10)
  nacos        many clients of Nacos at one member: its memory and processor time
                 --clients N (10000)  --seconds N (20)
  proxy        CPU, added latency and memory of the built package's proxy beside Traefik and nginx; then a body of 5 GB, and
               many open streams. Needs traefik, nginx, h2load, and two open files for each stream
                 --rounds N (5)  --count STREAMS (10000)
  killed-provider  how long a killed provider stays at its consumers, in each protocol. It takes three minutes
                 --rounds N (5, providers that are killed)
  reconnect    how long many subscribers need to be current again after their member, the leader, is killed
                 --clients N (10000)  --requests nacos,native,xds
                 --seconds N (40, from the kill until the check of Nacos' instances, whose leases last 30 s)
                 --cpu SHARE (1; with 0.5 the other members are paused half of the time after the kill)
  restart      the manual's rolling restart of three members with TLS and tokens, under a fleet of programs that each provide
               an instance and follow services. The status is 1 if a program has noticed it. Needs Linux and openssl
                 --clients N (2000)  --requests native,etcd,zookeeper,nacos  --count SERVICES (5, that each follows)
                 --seconds N (5 more than a lease lasts, from the end of the restart until the lists are checked)
  overload     a multiple of the load that the cluster can handle. The members share core 0, the generator has core 1
                 --seconds N (60)  --factor N (5)  --requests registrations|reads|mixed (mixed)  --connections N (2400)
  watchers     many watches on one member, while instances change and members restart
                 --watchers N (2000)  --seconds N (30)
  xds          many gRPC programs that follow a service at one member, while its instances change
                 --clients N (10000)  --seconds N (20)
  scale        the built package with 40,000 watches on one member: its CPU at rest, and the most changes a second that
               arrive in time; a service with 2,000 instances and 2,000 watches; a million instances that renew;
               the latency of writes with 5,000 held instances, and without a hold
                 --requests streams,service,instances,held  --seconds N (20)  --count N  --members N (1, for the instances)
                 --commit COMMIT (the working copy). Each step of streams and of held takes half of --seconds
  storage      durable appends per second, and the time and memory of a restart
                 --seconds N (3)  --count INSTANCES (100000)
  snapshot-delay  event-loop lag while a member takes snapshots
                 --seconds N (15)  --count INSTANCES (200000)
  install-delay   event-loop lag while a new member installs a snapshot
                 --count INSTANCES (200000)
  --help       this text`;

const benches: Readonly<Record<string, (options: Options) => Promise<void>>> = {
  baseline,
  agents: agentFleet,
  agent,
  checks,
  fleet,
  release,
  failover,
  footprint,
  "same-client": sameClient,
  compare: (options) => sameClient({ protocol: "native", ...options }),
  protocols,
  growth: (options) => protocols({ requests: "native", count: "200000", members: "3", ...options }),
  wide,
  console: consolePages,
  links,
  nacos,
  proxy,
  "killed-provider": killedProvider,
  reconnect,
  restart,
  overload,
  watchers,
  xds,
  scale,
  storage,
  "snapshot-delay": snapshotDelay,
  "install-delay": installDelay,
};

/** The options of the command line, as text. */
export type Options = Readonly<Record<string, string | undefined>>;

// Also for a wrong option, and for an error in a callback. It exits, because clients that reconnect would run forever.
process.on("uncaughtException", (error) => {
  if (error instanceof LimitReached) reportLimit(error.message);
  else if (error instanceof NeverError) reportWrong(error.message);
  else {
    console.error("bench: not measured.", error);
    process.exitCode ??= exitStatus.notMeasured;
  }
  process.exit(process.exitCode ?? 0);
});

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: text,
    clients: text,
    commit: text,
    cpu: text,
    etcd: text,
    factor: text,
    members: text,
    minutes: text,
    protocol: text,
    requests: text,
    rounds: text,
    shape: text,
    connections: text,
    watchers: text,
    count: text,
    help: { type: "boolean" },
  },
});
const [name = "baseline", ...more] = positionals;
const bench = benches[name];
if (values.help === true) console.log(help);
else if (bench === undefined || more.length > 0) {
  console.error(
    `bench: ${positionals.join(" ")} is not one of ${Object.keys(benches).join(", ")}. See --help.`,
  );
  process.exitCode = exitStatus.notMeasured;
} else {
  const { help: _, ...options } = values;
  await bench(options);
}
