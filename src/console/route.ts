/**
 * The address of each view. It is in the fragment of the URL, so the same address works at every member:
 *
 * ```
 *   #/                       the services of namespace "default"
 *   #/?q=tag:blue            the services that a search finds
 *   #/services/team-a        the services of another namespace
 *   #/services/team-a/pay    one service
 *   #/services/team-a/pay/consumers, …/history
 *   #/machines/team-a/HOST   its instances on one machine
 *   #/history/team-a         the history of all its services
 *   #/history/team-a/removals
 *   #/configurations/team-a  its configurations
 *   #/configurations/team-a/GROUP/DATA-ID
 *   #/keys/etcd?q=shop/      a folder of keys
 *   #/keys/etcd/KEY          one key
 *   #/cluster                the members
 *   #/manual/security/tls    a section of the manual
 * ```
 */

const pagesOfNamespace = ["machines", "history", "configurations"] as const;
const pagesOfCluster = ["keys", "tokens", "logins", "audit", "cluster", "links", "manual"] as const;

export interface Route {
  readonly page: "services" | "service" | (typeof pagesOfNamespace)[number] | (typeof pagesOfCluster)[number];
  readonly namespace: string;
  /** Empty except on the page of a service. */
  readonly service: string;
  /** The rest of the path, which names what is open on the page. */
  readonly item: readonly string[];
  /** The search text. */
  readonly search: string;
}

const home: Route = { page: "services", namespace: "default", service: "", item: [], search: "" };

/** Whether the page shows the same for all namespaces. */
export function isOfCluster(page: string): page is (typeof pagesOfCluster)[number] {
  return pagesOfCluster.some((one) => one === page);
}

/** Whether the page shows the services of its namespace. */
export function isOfServices(page: Route["page"]): boolean {
  return !isOfCluster(page) && page !== "configurations";
}

export function readRoute(fragment: string): Route {
  const [path = "", query = ""] = fragment.replace(/^#/, "").split("?");
  const [first = "", ...rest] = path.split("/").slice(1).map(decoded);
  const search = new URLSearchParams(query).get("q") ?? "";
  if (isOfCluster(first)) return { ...home, page: first, item: rest, search };
  const [namespace = home.namespace, ...item] = rest;
  const page = pagesOfNamespace.find((one) => one === first);
  if (page !== undefined) return { ...home, page, namespace, item, search };
  const [service = "", ...tab] = item;
  return { ...home, page: service === "" ? "services" : "service", namespace, service, item: tab, search };
}

export function writeRoute(route: Partial<Route>): string {
  const whole = { ...home, ...route };
  const query = whole.search === "" ? "" : `?q=${encodeURIComponent(whole.search)}`;
  return `#/${pathOf(whole).map(encodeURIComponent).join("/")}${query}`;
}

function pathOf({ page, namespace, service, item }: Route): readonly string[] {
  if (isOfCluster(page)) return [page, ...item];
  if (page === "service") return ["services", namespace, service, ...item];
  if (namespace !== home.namespace || item.length > 0) return [page, namespace, ...item];
  return page === "services" ? [] : [page];
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
