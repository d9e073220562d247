/** The kinds of options: how text becomes a value, and how limits are described. */

import { parseSelectors, type Grant } from "../lib/access-token.ts";
import { hostAndPort, parseHostAndPort } from "../lib/host-and-port.ts";
import { isName, nameRule } from "../lib/names.ts";
import { isNetwork, networkRule } from "../net/networks.ts";

/** One option of the table. Its flag, variable and config key follow from its key in the table. */
export interface Option<T> {
  /** The value in a usage line, such as MS. */
  readonly placeholder: string;
  readonly fallback: T;
  /** The allowed values, for help and error messages; empty for none. */
  readonly limits: string;
  /** What it does, and what a change costs. */
  readonly help: string;
  /** Throws an Error whose message continues "must be". */
  readonly parse: (text: string) => T;
  /** The default, for help; empty for none. */
  readonly shownDefault: string;
}

interface OptionBase<T> {
  readonly fallback: T;
  readonly help: string;
}

interface BoundedOption extends OptionBase<number> {
  readonly min: number;
  readonly max: number;
}

/** Where a server listens. With port 0, the system chooses one. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** One member of `--members`. */
export interface ListedMember {
  readonly id: string;
  readonly peerUrl: string;
}

/** One registry of `--header-registries`. */
export interface HeaderRegistry {
  readonly path: string;
  /** How the names of its headers begin. */
  readonly headers: string;
}

function whole(unit: string, placeholder: string) {
  return ({ fallback, min, max, help }: BoundedOption): Option<number> => {
    const limits = `${grouped(min)} to ${grouped(max)}${unit}`;
    return {
      placeholder,
      fallback,
      limits,
      help,
      shownDefault: grouped(fallback),
      parse: (text) => {
        const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
        if (!(value >= min && value <= max)) throw new Error(`a whole number, ${limits}`);
        return value;
      },
    };
  };
}

/** 10000 as 10,000. */
function grouped(value: number): string {
  return String(value).replaceAll(/\B(?=(?:\d{3})+$)/g, ",");
}

export const milliseconds = whole(" ms", "MS");
export const count = whole("", "N");
export const bytes = whole(" bytes", "BYTES");

export function choice<const T extends string>(
  options: OptionBase<T> & { readonly of: readonly T[] },
): Option<T> {
  const limits = options.of.join(", ");
  return {
    placeholder: options.of.join("|"),
    fallback: options.fallback,
    limits,
    help: options.help,
    shownDefault: options.fallback,
    parse: (text) => {
      const chosen = options.of.find((one) => one === text.toLowerCase());
      if (chosen === undefined) throw new Error(`one of ${limits}`);
      return chosen;
    },
  };
}

/** Scripts and YAML write `true` for yes. */
export function yesOrNo(options: OptionBase<"yes" | "no">): Option<"yes" | "no"> {
  const known = choice({ of: ["no", "yes"], ...options });
  return {
    ...known,
    parse: (text) => known.parse(text.replace(/^true$/i, "yes").replace(/^false$/i, "no")),
  };
}

function optional<T>(
  options: { readonly placeholder: string; readonly limits: string; readonly help: string },
  parse: (text: string) => T,
): Option<T | null> {
  return { ...options, fallback: null, shownDefault: "", parse };
}

export function optionalName(help: string): Option<string | null> {
  return optional({ placeholder: "NAME", limits: nameRule, help }, (text) => {
    if (!isName(text)) throw new Error(`a name: ${nameRule}`);
    return text;
  });
}

/** Services as the grants of a token name them. */
export function optionalServices(help: string): Option<readonly Omit<Grant, "right">[] | null> {
  return optional({ placeholder: "SERVICES,...", limits: "", help }, (text) => {
    const selected = parseSelectors(text);
    if (selected?.every(({ on }) => on === "services") === true) return selected;
    throw new Error("services as in a grant, such as services, default/services or services:shop-");
  });
}

export function path(options: OptionBase<string>): Option<string> {
  return {
    placeholder: "PATH",
    fallback: options.fallback,
    limits: "",
    help: options.help,
    shownDefault: options.fallback,
    parse: nonEmpty,
  };
}

export function optionalPath(help: string): Option<string | null> {
  return optional({ placeholder: "FILE", limits: "", help }, nonEmpty);
}

function nonEmpty(text: string): string {
  if (text === "") throw new Error("a path");
  return text;
}

export function address(options: OptionBase<Address>): Option<Address> {
  return {
    placeholder: "HOST:PORT",
    fallback: options.fallback,
    limits: "",
    help: options.help,
    shownDefault: hostAndPort(options.fallback),
    parse: parseAddress,
  };
}

export function optionalAddress(help: string): Option<Address | null> {
  return optional({ placeholder: "HOST:PORT", limits: "", help }, parseAddress);
}

function parseAddress(text: string): Address {
  const address = parseHostAndPort(text);
  if (address === null) throw new Error("HOST:PORT, such as 127.0.0.1:7401 or [::1]:7401");
  return address;
}

export function optionalUrl(help: string): Option<string | null> {
  return optional({ placeholder: "URL", limits: "http(s)://HOST:PORT", help }, parseUrl);
}

/** `http://HOST:PORT` or `https://HOST:PORT`, and nothing after it. */
function parseUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  const isWeb = url?.protocol === "http:" || url?.protocol === "https:";
  if (
    !isWeb ||
    url.username !== "" ||
    url.password !== "" ||
    url.pathname !== "/" ||
    url.search !== "" ||
    url.hash !== ""
  ) {
    throw new Error("http://HOST:PORT or https://HOST:PORT, with nothing after it");
  }
  return url.origin;
}

/** One part of a host name, in small letters. */
export function label({ fallback, help }: OptionBase<string>): Option<string> {
  const limits = "letters, digits, - and _";
  return {
    placeholder: "NAME",
    fallback,
    limits,
    help,
    shownDefault: fallback,
    parse: (text) => {
      if (!/^[a-z0-9_-]{1,63}$/i.test(text)) throw new Error(limits);
      return text.toLowerCase();
    },
  };
}

/** Host names, without ports. */
export function nameList({ fallback, help }: OptionBase<readonly string[]>): Option<readonly string[]> {
  return {
    placeholder: "NAME,...",
    fallback,
    limits: "",
    help,
    shownDefault: fallback.join(","),
    parse: (text) => {
      const names = text.split(",").map((name) => name.trim().toLowerCase());
      if (names.some((name) => !/^[a-z0-9._-]+$/.test(name))) throw new Error("host names, without ports");
      return names;
    },
  };
}

/** Networks in CIDR notation. */
export function networkList(help: string): Option<readonly string[]> {
  return {
    placeholder: "CIDR,...",
    fallback: [],
    limits: "",
    help,
    shownDefault: "",
    parse: (text) => {
      const networks = text.split(",").map((network) => network.trim());
      if (networks.every(isNetwork)) return networks;
      throw new Error(networkRule);
    },
  };
}

/** `id=peerUrl,id=peerUrl,...`, in the operator's order: the first member creates the cluster. */
export function memberList(help: string): Option<readonly ListedMember[]> {
  return {
    placeholder: "ID=URL,...",
    fallback: [],
    limits: "",
    help,
    shownDefault: "",
    parse: (text) => {
      const members = text.split(",").map(parseListedMember);
      const repeated = members.find(({ id }, index) => members.findIndex((one) => one.id === id) !== index);
      if (repeated !== undefined)
        throw new Error(`a list that names each member once (${repeated.id} is there twice)`);
      return members;
    },
  };
}

/** `path=headers,path=headers,...` */
export function headerRegistryList(
  options: OptionBase<readonly HeaderRegistry[]>,
): Option<readonly HeaderRegistry[]> {
  return {
    placeholder: "PATH=HEADERS,...",
    fallback: options.fallback,
    limits: "",
    help: options.help,
    shownDefault: options.fallback.map(({ path, headers }) => `${path}=${headers}`).join(","),
    parse: (text) =>
      text.split(",").map((part) => {
        const [, path, headers] = /^((?:\/[\w.-]+)+)=([A-Za-z][A-Za-z0-9-]*)$/.exec(part.trim()) ?? [];
        if (path === undefined || headers === undefined)
          throw new Error("PATH=HEADERS,..., such as /_rpc_/registry=X-rpc");
        return { path, headers };
      }),
  };
}

function parseListedMember(part: string): ListedMember {
  const [id = "", url = ""] = part.split(/=(.*)/s);
  if (!isName(id.trim())) throw new Error(`ID=URL,ID=URL,...; each ID ${nameRule}`);
  try {
    return { id: id.trim(), peerUrl: parseUrl(url.trim()) };
  } catch (error) {
    throw new Error(`ID=URL,ID=URL,...; the URL of ${id.trim()} must be ${(error as Error).message}`, {
      cause: error,
    });
  }
}
