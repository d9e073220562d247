/** The grants of a token, as fields of a form. */

import { accessRights, type AccessRight, type GrantsJson } from "../../base/lib/access-token.ts";

export function grantLines(grants: GrantsJson): readonly string[] {
  return Object.entries(grants).map(([right, selectors]) => `${right} ${selectors.join(", ")}`);
}

/** For each right, its resources, one a line. */
export type Typed = Readonly<Record<AccessRight, string>>;

export function typedOf(grants: GrantsJson): Typed {
  return Object.fromEntries(accessRights.map((right) => [right, grants[right]?.join("\n") ?? ""])) as Typed;
}

export function grantsOf(typed: Typed): GrantsJson {
  return Object.fromEntries(
    accessRights.map((right) => [
      right,
      typed[right]
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean),
    ]),
  );
}

const rightsInWords: Readonly<Record<AccessRight, { readonly allows: string; readonly example: string }>> = {
  read: { allows: "Discover, list and watch.", example: "services:shop-" },
  write: {
    allows: "Register, drain and deregister instances. Change keys and configurations.",
    example: "services:shop-",
  },
  operate: {
    allows: "Override instances and split traffic. On cluster: members, backups and quotas.",
    example: "services:shop-",
  },
  check: { allows: "Declare health checks for which members open connections.", example: "services:shop-" },
  admin: { allows: "On cluster: create, change and revoke tokens, with any grants.", example: "cluster" },
};

export function GrantFields({
  typed,
  onInput,
}: {
  readonly typed: Typed;
  readonly onInput: (typed: Typed) => void;
}) {
  return (
    <fieldset class="grants">
      <legend>
        For each right, list what it covers: <code>services</code>, <code>keys</code>,{" "}
        <code>configurations</code> or <code>cluster</code>, one per line. <code>read</code> also takes{" "}
        <code>audit</code>. A prefix follows a colon, as in <code>keys:shop/</code>. A namespace comes first,
        as in <code>team-a/services</code>. Leave a field empty to withhold the right.
      </legend>
      {accessRights.map((right) => (
        <div key={right}>
          <label for={`grant-${right}`}>{right}</label>
          <textarea
            id={`grant-${right}`}
            aria-describedby={`allows-${right}`}
            class="mono"
            spellcheck={false}
            rows={typed[right].split("\n").length}
            placeholder={`none. Example: ${rightsInWords[right].example}`}
            value={typed[right]}
            onInput={({ currentTarget }) => onInput({ ...typed, [right]: currentTarget.value })}
          />
          <small id={`allows-${right}`} class="quiet">
            {rightsInWords[right].allows}
          </small>
        </div>
      ))}
    </fieldset>
  );
}
