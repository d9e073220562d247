/** Which service a port of the proxy leads to, as it is written on the command line. */

export interface Route {
  readonly service: string;
  /** 0: any free one. */
  readonly port: number;
  readonly namespace?: string;
  readonly version?: string;
  readonly tags: readonly string[];
}

/** Reads `orders=9001,version=v2,tag=eu`. Throws an Error that says what is wrong. */
export function parseRoute(text: string): Route {
  const [first = "", ...limits] = text.split(",");
  const [, service = first, port = "0"] = /^(.*)=([^=]*)$/s.exec(first) ?? [];
  if (service === "") throw new Error("It must begin with the name of a service, such as orders=9001.");
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535)
    throw new Error("The port must be a number up to 65535.");
  let route: Route = { service, port: Number(port), tags: [] };
  for (const limit of limits) {
    const [, name, value = ""] = /^(namespace|version|tag)=(.+)$/s.exec(limit) ?? [];
    if (name === undefined)
      throw new Error("After a comma, write namespace=NAME, version=VERSION or tag=TAG.");
    if (name in route) throw new Error(`It names two values for ${name}.`);
    route = name === "tag" ? { ...route, tags: [...route.tags, value] } : { ...route, [name]: value };
  }
  return route;
}

/** How the environment variables of the service begin: `ORDERS` for `orders`. */
export function variableOf({ service }: Route): string {
  return service.toUpperCase().replaceAll(/[^A-Z0-9]/g, "_");
}
