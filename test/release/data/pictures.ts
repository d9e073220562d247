/** What a member shows of the recorded data. The same requests go to the release that wrote it, and to today's. */

import { freePortRun, freePorts } from "../../support/machine/free-ports.ts";
import type { Session } from "../../support/clients/zookeeper-client.ts";
import { ask, readAll, withoutTimes, type Addresses } from "../contents.ts";

export type Picture = Awaited<ReturnType<typeof pictureAt>>;

/** Services that `record.ts` adds to those of `storeOneOfEach`. Most are written in the tail of the log. */
const services = ["twice", "tail", "expired", "silent"];

export async function pictureAt(addresses: Addresses, session?: Session) {
  const lists = services.map(async (name) => {
    const path = `/v1/services/${name}/instances?status=any`;
    const { instances } = (await ask("GET", addresses.http + path)) as { instances: { id: string }[] };
    // A hold marks its instances, which gives them new revisions.
    return [name, name === "silent" ? instances.map(({ id }) => id) : withoutTimes(instances)] as const;
  });
  return {
    contents: await readAll(addresses, session === undefined ? {} : { session: { session, seen: 0n } }),
    services: Object.fromEntries(await Promise.all(lists)),
  };
}

/** `http`: of a member that has the token file of `TestCluster`. */
export async function administrationAt(http: string, token: string, paths: readonly string[]) {
  const read = async (path: string) =>
    [path, withoutTimes(await ask("GET", http + path, undefined, bearer(token))) as object] as const;
  return Object.fromEntries(await Promise.all(paths.map(read)));
}

export function bearer(token: string): Readonly<Record<string, string>> {
  return { authorization: `Bearer ${token}` };
}

/** Free ports for all protocols of one member, and the options that open them. */
export async function newAddresses(hasNacos: boolean) {
  const [http, consul, etcd, zookeeperPort = 0] = await freePorts(4);
  const at = (port?: number): string => `127.0.0.1:${port}`;
  const nacos = hasNacos ? at(await freePortRun([0, 1_000])) : null;
  const addresses: Addresses = {
    http: `http://${at(http)}`,
    consul: `http://${at(consul)}`,
    etcd: `http://${at(etcd)}`,
    zookeeperPort,
    nacos: nacos && `http://${nacos}`,
  };
  const flags = {
    listen: at(http),
    "consul-listen": at(consul),
    "etcd-listen": at(etcd),
    "zookeeper-listen": at(zookeeperPort),
    ...(nacos !== null && { "nacos-listen": nacos }),
  };
  return { addresses, flags };
}
