/** Warns before a user writes a key or a configuration that a link copies from another registry. */

import { recordId } from "../../api/diagnosis/links.ts";
import type { KeyStoreName } from "../../api/key-stores.ts";
import type { Json } from "../../api/types.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import { isUnder } from "../../base/lib/link-prefixes.ts";
import type { App } from "../app.ts";
import { Mark } from "../components/marks.tsx";
import { useAsked } from "../use-response.ts";
import { useLinkNames } from "./links.tsx";

interface Written {
  readonly kind: KeyStoreName | "nacos";
  /** As `--keys` names it. */
  readonly name: string;
  /** `name` is the prefix of all that is written. */
  readonly isFolder?: true;
  /** Of a configuration. */
  readonly namespace?: string;
}

const askEveryMs = 60_000;

/** Empty for a token that may not read links. */
export function LinkWarning({ app, ...written }: Written & { readonly app: App }) {
  return (
    <>
      {useLinkNames(app, askEveryMs)?.map((link) => (
        <OfLink key={link} link={link} written={written} />
      ))}
    </>
  );
}

function OfLink({ link, written }: { readonly link: string; readonly written: Written }) {
  const { response } = useAsked<Json<"discovered">>(
    `/v1/namespaces/${linksNamespace}/services/${encodeURIComponent(link)}/instances?status=any`,
    { everyMs: askEveryMs },
  );
  const record = response?.instances.find(({ id }) => id === recordId);
  if (record === undefined || !copiesInward(record.metadata, written)) return null;
  return (
    <div class="problem">
      <Mark sign="suspect" />
      <p>
        <strong>
          The link {link} copies {written.isFolder ? "keys of this folder" : "this"} from{" "}
          {record.metadata["url"]}.
        </strong>{" "}
        Make your change there. A change here is not copied back, and the link then reports a difference.
      </p>
    </div>
  );
}

function copiesInward(
  metadata: Readonly<Record<string, string>>,
  { kind, name, isFolder, namespace }: Written,
): boolean {
  if (metadata["keysDirection"] === "out" || metadata["url"]?.startsWith(kind) !== true) return false;
  const { keys = [], namespace: linked = "default" } = settingsIn(metadata["settings"] ?? "");
  if (namespace !== undefined && namespace !== linked) return false;
  return isUnder(kind, keys, name) || (isFolder === true && keys.some((prefix) => prefix.startsWith(name)));
}

function settingsIn(text: string): { readonly keys?: readonly string[]; readonly namespace?: string } {
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    return {};
  }
}
