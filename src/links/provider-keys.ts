/**
 * Tells the keys by which providers announce themselves from locks, elections and queues. Only the first kind may exist
 * in two registries at once. Reading such a key as an instance is left to the gateways.
 */

export interface Provider {
  readonly service: string;
  /** `HOST:PORT` */
  readonly address: string;
}

const address = String.raw`((?:[\w.-]+|\[[\da-fA-F:.]+\]):\d{1,5})`;
const onlyAddress = new RegExp(`^${address}$`);
/** rpcx writes its network first. */
const namedByAddress = new RegExp(`^([a-z0-9]+@)?${address}$`);
const url = new RegExp(`^[a-zA-Z0-9+.-]+://${address}`);

export function providerOf(key: {
  readonly name: string;
  readonly bytes: Buffer;
  readonly isLeased: boolean;
}): Provider | null {
  const [id = "", parent = "", grandparent = ""] = key.name.split("/").reverse();
  if (parent === "") return null;
  const found = (service: string, at: string | undefined): Provider | null =>
    at === undefined ? null : { service, address: at };

  const ofDubbo = parent === "providers" ? url.exec(decoded(id))?.[1] : undefined;
  if (ofDubbo !== undefined) return found(decoded(grandparent), ofDubbo);
  const [, network, named] = namedByAddress.exec(id) ?? [];
  if (network !== undefined) return found(parent, named);
  const text = key.bytes.toString();
  if (text.startsWith("{")) return found(parent, addressIn(parsed(text), id));
  // go-zero. Without a lease, a numbered address is more likely a setting.
  const isNumbered = key.isLeased && /^[1-9]\d{0,18}$/.test(id);
  return isNumbered || parent.endsWith(".rpc") ? found(parent, onlyAddress.exec(text)?.[1]) : null;
}

/** The fields of kratos, Curator, go-micro, Kitex and gRPC's resolver. All of them repeat the end of the key. */
interface Announcement {
  readonly id?: unknown;
  readonly address?: unknown;
  readonly Addr?: unknown;
  readonly port?: unknown;
  readonly sslPort?: unknown;
  readonly endpoints?: readonly unknown[] | null;
  readonly nodes?: readonly (Announcement | null)[] | null;
}

function addressIn(value: Announcement, id: string): string | undefined {
  if (value.address === id || value.Addr === id) return onlyAddress.exec(id)?.[1];
  const node = value.nodes?.[0];
  // go-micro writes a dash for each slash of an id.
  if (typeof node?.id === "string" && node.id.replaceAll("/", "-") === id) return textOf(node.address);
  if (value.id !== id) return undefined;
  const [host, port] = [textOf(value.address), value.port || value.sslPort];
  if (host !== undefined && typeof port === "number") return `${host}:${port}`;
  return url.exec(textOf(value.endpoints?.[0]) ?? "")?.[1];
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function parsed(text: string): Announcement {
  try {
    return JSON.parse(text) as Announcement;
  } catch {
    return {};
  }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
