/** Dialogs for stored tokens: a new one, and changing, rotating and revoking one. */

import { useState } from "preact/hooks";
import type { TokenJson } from "../../api/types.ts";
import { areSameGrants, parseSelectors, typedGrants, type GrantsJson } from "../../base/lib/access-token.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { FormDialog, TextField, useRequests } from "../components/form-dialog.tsx";
import { mayDiscard } from "../editor/unsaved.ts";
import { GrantFields, grantLines, grantsOf, typedOf, type Typed } from "./grant-fields.tsx";
import { makeSecret, type NewSecret } from "./new-secret.ts";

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
const newLifetimes = { "as before": undefined, ...lifetimes };
const overlaps = { "for a day": dayMs, "for an hour": hourMs, "no longer (after a leak)": 0 };

export function NewTokenDialog({ app, onClose }: { readonly app: App; readonly onClose: () => void }) {
  const requests = useRequests();
  const [name, setName] = useState("");
  const [typed, setTyped] = useState(typedOf({}));
  const [lifetime, setLifetime] = useState<keyof typeof lifetimes>("never");
  const create = async (): Promise<void> => {
    const body = { name, grants: grantsOf(typed), lifetimeMs: lifetimes[lifetime] };
    await makeSecret(name, { path: "/v1/tokens", body }, (made) => app.showSecret(made));
    onClose();
  };
  return (
    <FormDialog
      title="New token"
      isUnsaved={Object.values(typed).some((lines) => lines !== "")}
      requests={requests}
      onSubmit={create}
      onClose={onClose}
      buttons={<button class="primary">Create</button>}
    >
      <TextField label="Name, shown in the history and the audit trail" value={name} onInput={setName} />
      <GrantFields typed={typed} onInput={setTyped} />
      <Choice label="Expires" choices={lifetimes} value={lifetime} onChange={setLifetime} />
    </FormDialog>
  );
}

/** What the user has typed, and the grants that the dialog showed when they began. */
interface Draft {
  readonly typed: Typed;
  readonly seen: GrantsJson;
}

/** `token` is as the list has it now. */
export function TokenDialog(props: {
  readonly app: App;
  readonly token: TokenJson;
  readonly refresh: () => void;
  readonly onClose: () => void;
}) {
  const { app, refresh, onClose } = props;
  // The response to a change is newer than the list, until the list changes too.
  const [changed, setChanged] = useState<{ readonly from: TokenJson; readonly to: TokenJson } | null>(null);
  const token = changed?.from === props.token ? changed.to : props.token;
  const { name } = token;
  const path = `/v1/tokens/${encodeURIComponent(name)}`;
  const requests = useRequests();
  const [draft, setDraft] = useState<Draft | null>(null);
  const [lifetime, setLifetime] = useState<keyof typeof newLifetimes>("as before");
  const [overlap, setOverlap] = useState<keyof typeof overlaps>("for a day");
  const hasOtherGrants = draft !== null && !isSame(grantsOf(draft.typed), token.grants);
  const isConflict = hasOtherGrants && !isSame(draft.seen, token.grants);
  const isChanged = hasOtherGrants || lifetime !== "as before";

  const change = async (body: object): Promise<TokenJson> => {
    const to = await ask<TokenJson>(path, { method: "PATCH", body }).finally(refresh);
    setChanged({ from: props.token, to });
    return to;
  };
  const save = async (): Promise<string> => {
    const grants = hasOtherGrants && { grants: grantsOf(draft.typed), ifGrants: token.grants };
    const saved = await change({ ...grants, lifetimeMs: newLifetimes[lifetime] });
    // The user may have typed on during the request.
    setDraft((now) => (now === null || now === draft ? null : { ...now, seen: saved.grants }));
    setLifetime("as before");
    return hasOtherGrants ? "Saved. Its clients have the new grants at once." : "Saved.";
  };
  const endPrevious = async (): Promise<string | void> => {
    if (!confirm(`End the previous secret of ${name}? Programs that still use it are refused.`)) return;
    await change({ endPrevious: true });
    return "The previous secret has ended.";
  };
  const rotate = async (): Promise<void> => {
    if (!mayDiscard() || !confirm(`Give ${name} a new secret? The present one works ${overlap}.`)) return;
    const { access } = app.session;
    const show = (made: NewSecret): void => {
      app.showSecret(made);
      if (made.repeat === null && access?.name === name && access.login === undefined) app.logIn(made.secret);
    };
    await makeSecret(name, { path: `${path}/rotate`, body: { overlapMs: overlaps[overlap] } }, show);
    onClose();
  };
  const revoke = async (): Promise<void> => {
    if (!confirm(`Revoke ${name}? Its watches and connections end at once.`)) return;
    await ask(path, { method: "DELETE" });
    onClose();
  };
  const button = (title: string, work: () => Promise<string | void>) => (
    <button type="button" onClick={() => requests.run(work)}>
      {title}
    </button>
  );
  return (
    <FormDialog
      title={name}
      isUnsaved={isChanged}
      requests={requests}
      onSubmit={async () => (isConflict ? "" : save())}
      onClose={onClose}
      buttons={
        isConflict ? (
          <>
            {button("Replace theirs with mine", save)}
            {button("Take theirs", async () => setDraft(null))}
          </>
        ) : (
          <>
            {button("Revoke", revoke)}
            {button("Rotate", rotate)}
            {/* It keeps its place, so that the second half of a double click does not land on Rotate. */}
            <button class="primary" disabled={!isChanged}>
              Save
            </button>
          </>
        )
      }
    >
      <p class="state quiet">
        Valid: {expiryInWords(token)}.{" "}
        {token.previousExpiresAt !== null && button("End the previous secret", endPrevious)}
      </p>
      {isConflict && <TheirChange before={draft.seen} now={token.grants} />}
      <GrantFields
        typed={draft?.typed ?? typedOf(token.grants)}
        onInput={(typed) => setDraft({ typed, seen: hasOtherGrants ? draft.seen : token.grants })}
      />
      <Choice label="Expires" choices={newLifetimes} value={lifetime} onChange={setLifetime} />
      <Choice
        label="After a rotation, the present secret works"
        choices={overlaps}
        value={overlap}
        onChange={setOverlap}
      />
    </FormDialog>
  );
}

function TheirChange({ before, now }: { readonly before: GrantsJson; readonly now: GrantsJson }) {
  return (
    <div class="problem" role="alert">
      <div>
        <p>
          <strong>Somebody else has changed the grants.</strong> Your edit is in the fields below.
        </p>
        <p>You began with: {grantLines(before).join("; ")}</p>
        <p>They are now: {grantLines(now).join("; ")}</p>
      </div>
    </div>
  );
}

/** A text that is no grant makes them differ, so that saving says what is wrong with it. */
function isSame(left: GrantsJson, right: GrantsJson): boolean {
  const isValid = Object.values(left).every((texts) => texts.every((text) => parseSelectors(text) !== null));
  return isValid && areSameGrants(typedGrants(left), typedGrants(right));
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
