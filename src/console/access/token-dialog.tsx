/** Dialogs for stored tokens: a new one, and changing, rotating and revoking one. */

import { useState } from "preact/hooks";
import type { Json, TokenJson } from "../../api/types.ts";
import { accessRights, type AccessRight, type GrantsJson } from "../../base/lib/access-token.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { ask } from "../api.ts";
import { Code } from "../components/code.tsx";
import { FormDialog, TextField, useRequests } from "../components/form-dialog.tsx";

export function grantLines(grants: GrantsJson): readonly string[] {
  return Object.entries(grants).map(([right, selectors]) => `${right} ${selectors.join(", ")}`);
}

export function expiryInWords({ expiresAt, expired, previousExpiresAt }: TokenJson): string {
  const left = (at: string): string => timeInWords(Math.max(0, Date.parse(at) - Date.now()));
  const own = expired
    ? "expired"
    : expiresAt === null
      ? "until it is revoked"
      : `for another ${left(expiresAt)}`;
  return previousExpiresAt === null ? own : `${own}; its previous secret for ${left(previousExpiresAt)}`;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const lifetimes = {
  never: null,
  "in a day": dayMs,
  "in 30 days": 30 * dayMs,
  "in 90 days": 90 * dayMs,
  "in a year": 365 * dayMs,
};
const overlaps = { "for a day": dayMs, "for an hour": hourMs, "no longer (after a leak)": 0 };

export function NewTokenDialog({ onClose }: { readonly onClose: () => void }) {
  const requests = useRequests();
  const [name, setName] = useState("");
  const [typed, setTyped] = useState(typedOf({ read: ["services"] }));
  const [lifetime, setLifetime] = useState<keyof typeof lifetimes>("never");
  const [secret, setSecret] = useState<string | null>(null);
  const create = async (): Promise<void> => {
    const body = { name, grants: grantsOf(typed), lifetimeMs: lifetimes[lifetime] };
    setSecret((await ask<Json<"tokenWithSecret">>("/v1/tokens", { method: "POST", body })).token!);
  };
  return (
    <FormDialog
      title="New token"
      requests={requests}
      onSubmit={create}
      onClose={onClose}
      buttons={secret === null && <button class="primary">Create</button>}
    >
      {secret !== null ? (
        <Secret name={name} secret={secret} />
      ) : (
        <>
          <TextField label="Name, shown in the history and the audit trail" value={name} onInput={setName} />
          <GrantFields typed={typed} onInput={setTyped} />
          <Choice label="Expires" choices={lifetimes} value={lifetime} onChange={setLifetime} />
        </>
      )}
    </FormDialog>
  );
}

export function TokenDialog(props: {
  readonly token: TokenJson;
  readonly onChange: () => void;
  readonly onClose: () => void;
}) {
  const { token, onChange, onClose } = props;
  const path = `/v1/tokens/${encodeURIComponent(token.name)}`;
  const requests = useRequests();
  const [typed, setTyped] = useState(typedOf(token.grants));
  const [overlap, setOverlap] = useState<keyof typeof overlaps>("for a day");
  const [secret, setSecret] = useState<string | null>(null);

  const save = async (): Promise<string> => {
    const saved = await ask<TokenJson>(path, { method: "PATCH", body: { grants: grantsOf(typed) } });
    // The user may have typed on during the request.
    setTyped((now) => (now === typed ? typedOf(saved.grants) : now));
    onChange();
    return "Saved. Its clients reconnect with the new grants.";
  };
  const rotate = async (): Promise<void> => {
    const body = { overlapMs: overlaps[overlap] };
    setSecret((await ask<Json<"tokenWithSecret">>(`${path}/rotate`, { method: "POST", body })).token!);
  };
  const revoke = async (): Promise<void> => {
    if (!confirm(`Revoke ${token.name}? Its watches and connections end at once.`)) return;
    await ask(path, { method: "DELETE" });
    onClose();
  };
  const isChanged = JSON.stringify(grantsOf(typed)) !== JSON.stringify(grantsOf(typedOf(token.grants)));
  const buttons = (
    <>
      <button type="button" onClick={() => requests.run(revoke)}>
        Revoke
      </button>
      <button type="button" onClick={() => requests.run(rotate)}>
        Rotate
      </button>
      {isChanged && <button class="primary">Save the grants</button>}
    </>
  );
  return (
    <FormDialog
      title={token.name}
      isUnsaved={isChanged && secret === null}
      requests={requests}
      onSubmit={save}
      onClose={onClose}
      buttons={secret === null && buttons}
    >
      {secret !== null ? (
        <Secret name={token.name} secret={secret} />
      ) : (
        <>
          <GrantFields typed={typed} onInput={setTyped} />
          <Choice
            label="After a rotation, the present secret works"
            choices={overlaps}
            value={overlap}
            onChange={setOverlap}
          />
        </>
      )}
    </FormDialog>
  );
}

function Secret({ name, secret }: { readonly name: string; readonly secret: string }) {
  return (
    <>
      <p class="state">This is the secret of {name}. Copy it now: it is not shown again.</p>
      <Code text={secret} />
    </>
  );
}

/** For each right, its resources, one a line. */
type Typed = Readonly<Record<AccessRight, string>>;

function typedOf(grants: GrantsJson): Typed {
  return Object.fromEntries(accessRights.map((right) => [right, grants[right]?.join("\n") ?? ""])) as Typed;
}

function grantsOf(typed: Typed): GrantsJson {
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

function Choice<Name extends string>(props: {
  readonly label: string;
  readonly choices: Readonly<Record<Name, unknown>>;
  readonly value: Name;
  readonly onChange: (value: Name) => void;
}) {
  const { label, choices, value, onChange } = props;
  return (
    <label class="field">
      {label}
      <select value={value} onChange={({ currentTarget }) => onChange(currentTarget.value as Name)}>
        {Object.keys(choices).map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}

const rightsInWords: Readonly<Record<AccessRight, { readonly allows: string; readonly example: string }>> = {
  read: { allows: "Discover, list and watch.", example: "services" },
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

function GrantFields({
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
        <code>configurations</code> or <code>cluster</code>, one per line. A prefix follows a colon, as in{" "}
        <code>keys:shop/</code>. A namespace comes first, as in <code>team-a/services</code>. Leave a field
        empty to withhold the right.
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
