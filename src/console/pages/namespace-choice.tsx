import { isReserved } from "../../base/lib/reserved.ts";
import type { Json } from "../../api/types.ts";
import type { App } from "../app.ts";
import { compareNames } from "../order.ts";
import { writeRoute } from "../route.ts";
import { useAsked } from "../use-response.ts";

const askEveryMs = 30_000;

/** Leads to the same page of another namespace. Not there while there is only one. */
export function NamespaceChoice({ app }: { readonly app: App }) {
  const { page, namespace, item } = app.route;
  const { response } = useAsked<Json<"namespaces">>("/v1/namespaces", { everyMs: askEveryMs });
  const listed = response?.namespaces.map(({ name }) => name).filter((name) => !isReserved(name)) ?? [];
  const offersDefault = page === "configurations" || app.session.mayReadIn("default");
  const names = [...new Set([...(offersDefault ? ["default"] : []), namespace, ...listed])];
  if (names.length === 1) return null;
  return (
    <label class="namespace">
      Namespace
      <select
        onChange={({ currentTarget }) =>
          (location.hash = writeRoute({
            page: page === "service" ? "services" : page,
            namespace: currentTarget.value,
            item: page === "machines" || page === "history" ? item : [],
          }))
        }
      >
        {names.toSorted(compareNames).map((name) => (
          <option key={name} selected={name === namespace}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}
