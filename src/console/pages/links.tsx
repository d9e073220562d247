/** The links to other registries and regions, and what is left at an old registry: `rollcall links status`. */

import type { Json } from "../../api/types.ts";
import { linkOf, obstaclesOf, type Link, type Sample } from "../../api/diagnosis/links.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import type { App } from "../app.ts";
import { Mark } from "../components/marks.tsx";
import { writeRoute } from "../route.ts";
import { useAsked } from "../use-response.ts";

const servicesPath = `/v1/namespaces/${linksNamespace}/services`;
const askEveryMs = 2_000;

const signs = {
  "in sync": "up",
  "keys differ": "suspect",
  copying: "starting",
  incomplete: "suspect",
  stale: "suspect",
  stopped: "gone",
} as const;

/** A grant with a prefix hides the other links, so an empty list proves nothing. */
function mayReadAllLinks({ session }: App): boolean {
  return (session.access?.grants ?? []).some(
    ({ right, on, namespace, prefix }) =>
      right === "read" &&
      on === "services" &&
      (namespace ?? linksNamespace) === linksNamespace &&
      prefix === "",
  );
}

/** Null while unknown, and for a token that cannot read them. */
export function useLinkNames(app: App, everyMs = askEveryMs): readonly string[] | null {
  const { response } = useAsked<Json<"services">>(
    app.session.mayReadIn(linksNamespace) ? servicesPath : null,
    { everyMs },
  );
  const links = response?.services.filter(
    ({ name, instances }) => !name.includes(":") && instances.total > 0,
  );
  return links?.map(({ name }) => name) ?? null;
}

export function LinksPage({ app }: { readonly app: App }) {
  const names = useLinkNames(app);
  return (
    <>
      <h1>Links</h1>
      {!mayReadAllLinks(app) && (
        <p class="state">
          The token {app.session.access?.name} may not read {names?.length ? "all links" : "links"}. That
          needs the grant <code>read</code> on <code>{linksNamespace}/services</code>.
        </p>
      )}
      {names?.length === 0 && mayReadAllLinks(app) && (
        <p class="quiet">
          This cluster has no <a href={writeRoute({ page: "manual", item: ["links"] })}>link</a> to another
          registry or region.
        </p>
      )}
      {names?.map((name) => (
        <LinkSection key={name} name={name} />
      ))}
    </>
  );
}

function LinkSection({ name }: { readonly name: string }) {
  const { response } = useAsked<Json<"discovered">>(
    `${servicesPath}/${encodeURIComponent(name)}/instances?status=any`,
    { everyMs: askEveryMs },
  );
  const link = response && linkOf(name, response.instances);
  if (link === null) return null;
  const { url, state, standbys, report } = link;
  const open = obstaclesOf(link, Date.now());
  return (
    <section class="link-status" aria-label={`Link ${name}`}>
      <h2>{name}</h2>
      <p class="state quiet">
        <Mark sign={signs[state]} /> {state} · {url} ·{" "}
        {standbys === 0 ? "no standby" : `${standbys} standing by`}
      </p>
      {open.map((sentence) => (
        <div class="problem" key={sentence}>
          <Mark sign="suspect" />
          <p>{sentence}</p>
        </div>
      ))}
      {open.length === 0 && report?.left && (
        <p>
          Nothing that the link follows is left at the old registry. To look at the whole registry, run{" "}
          <code>rollcall links status {name}</code>.
        </p>
      )}
      {state === "incomplete" && !report?.missingRights?.length && (
        <p>
          To accept what is not copied as it is, run <code>rollcall links acknowledge {name}</code>. Add the
          names of persistent keys that differ.
        </p>
      )}
      {report && <Details report={report} />}
    </section>
  );
}

function Details({
  report: { flows, notes, acknowledged, left, foreign },
}: {
  readonly report: NonNullable<Link["report"]>;
}) {
  return (
    <>
      {left && <Table titles={["Service", "Providers left"]} sample={left.services} cells={(row) => row} />}
      {left && <Table titles={["Held by a client"]} sample={left.leased} cells={(key) => [key]} />}
      {left && <Table titles={["Only at the old registry"]} sample={left.uncopied} cells={(key) => [key]} />}
      {left?.readers && <Table titles={["Still reading"]} sample={left.readers} cells={(key) => [key]} />}
      {foreign && (
        <Table titles={["Copies of another link", "Service"]} sample={foreign} cells={(row) => row} />
      )}
      <Table titles={["Not copied as it is", "Why"]} sample={notes} cells={({ id, why }) => [id, why]} />
      {acknowledged && (
        <Table titles={["Acknowledged", "Why"]} sample={acknowledged} cells={({ id, why }) => [id, why]} />
      )}
      <Table
        titles={["Flow", "Copies", "Pending", "Held", "Skipped"]}
        sample={{ total: flows.length, items: flows }}
        cells={({ name, copies, pending, held, skipped }) => [name, copies, pending ?? "-", held, skipped]}
      />
    </>
  );
}

function Table<Row>({
  titles,
  sample: { total, items },
  cells,
}: {
  readonly titles: readonly string[];
  readonly sample: Sample<Row>;
  readonly cells: (row: Row) => readonly (string | number)[];
}) {
  if (total === 0) return null;
  return (
    <>
      <table>
        <thead>
          <tr>
            {titles.map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {items.map((row, i) => (
            <tr key={i}>
              {cells(row).map((cell, j) => (
                <td key={j}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {total > items.length && <p class="quiet">And {total - items.length} more.</p>}
    </>
  );
}
