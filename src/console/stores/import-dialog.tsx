/** The dialog that imports configurations. It lists what differs, and then replaces only that. */

import { useState } from "preact/hooks";
import type { ConfigurationName, DifferentConfiguration, ImportPreview } from "../../api/configurations.ts";
import { counted } from "../../base/lib/in-words.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { FormDialog, TextField, useRequests } from "../components/form-dialog.tsx";
import { Differences } from "../editor/text-editor.tsx";
import { ConflictNotice } from "./conflict.tsx";
import { bytesOfFile } from "./file-button.tsx";
import { mustBeNamespace, queryOf } from "./namespace.ts";
import { SomeNames } from "./some-names.tsx";

interface Comparison extends ImportPreview {
  /** What was compared. The form may have changed since. */
  readonly file: File;
  readonly namespace: string;
  /** What an import has skipped, because somebody had changed it since the comparison before. */
  readonly spared: readonly string[];
}

const nameOf = ({ group, dataId }: ConfigurationName): string => `${group}/${dataId}`;

async function send<Result>(file: File, namespace: string, query: string): Promise<Result> {
  const body = new Blob([await bytesOfFile(file)], { type: "application/zip" });
  return ask(`/v1/configurations/import${queryOf(namespace)}&${query}`, { method: "POST", body });
}

/** `onClose` gets the namespace of the last import, and null if there was none. */
export function ImportDialog(props: {
  readonly app: App;
  readonly onClose: (namespace: string | null) => void;
}) {
  const { app, onClose } = props;
  const requests = useRequests();
  const [namespace, setNamespace] = useState(app.route.namespace);
  const [file, setFile] = useState<File | null>(null);
  const [last, setLast] = useState<Comparison | null>(null);
  const [importedInto, setImportedInto] = useState<string | null>(null);
  const shown = last?.file === file && last.namespace === namespace ? last : null;

  const choose = ({ currentTarget }: { readonly currentTarget: HTMLInputElement }): void =>
    setFile(currentTarget.files?.[0] ?? null);
  const compare = async (): Promise<void> => {
    mustBeNamespace(namespace);
    if (file !== null)
      setLast({
        ...(await send<ImportPreview>(file, namespace, "dryRun=true")),
        file,
        namespace,
        spared: [],
      });
  };
  const publish = async (seen: Comparison, ifPresent: "skip" | "overwrite"): Promise<string> => {
    await send(seen.file, namespace, `ifPresent=${ifPresent}&unchangedSince=${seen.revision}`);
    setImportedInto(namespace);
    // The response would call it skipped if an earlier request, whose response was lost, has imported it.
    const now = await send<ImportPreview>(seen.file, namespace, "dryRun=true");
    const equal = new Set(now.equal.map(nameOf));
    const wanted = [...seen.missing, ...(ifPresent === "overwrite" ? seen.different : [])].map(nameOf);
    const spared = wanted.filter((name) => !equal.has(name));
    setLast({ ...seen, ...now, spared });
    const history =
      ifPresent === "overwrite" ? " A replaced text is in its configuration, under Compare with." : "";
    return `${counted(wanted.length - spared.length, "configuration")} imported.${history}`;
  };
  const importButtons = (seen: Comparison) => {
    const { missing, different } = seen;
    const replace = async (): Promise<string> =>
      confirm(`Replace ${counted(different.length, "configuration")} in namespace ${namespace}?`)
        ? publish(seen, "overwrite")
        : "";
    return (
      <>
        {different.length > 0 && (
          <button type="button" onClick={() => requests.run(replace)}>
            {missing.length === 0
              ? `Replace ${different.length}`
              : `Add ${missing.length} and replace ${different.length}`}
          </button>
        )}
        {missing.length > 0 && (
          <button type="button" class="primary" onClick={() => requests.run(() => publish(seen, "skip"))}>
            Add {missing.length}
          </button>
        )}
      </>
    );
  };
  return (
    <FormDialog
      title="Import configurations"
      isWide
      requests={requests}
      onSubmit={compare}
      onClose={() => onClose(importedInto)}
      buttons={
        <>
          {shown !== null && importButtons(shown)}
          {/* Last, where a double click on it lands. */}
          <button class={shown === null ? "primary" : ""}>Compare</button>
        </>
      }
    >
      <label class="field">
        A ZIP that Rollcall or Nacos has exported
        <input
          type="file"
          accept=".zip"
          required
          onChange={choose}
          // The browser sends this event instead when the user chooses the same path again.
          onCancel={choose}
        />
      </label>
      <TextField label="Into the namespace" value={namespace} onInput={setNamespace} />
      {shown !== null && <Findings comparison={shown} />}
    </FormDialog>
  );
}

function Findings({ comparison }: { readonly comparison: Comparison }) {
  const { missing, equal, different, unrecognized, spared } = comparison;
  return (
    <>
      {spared.length > 0 && (
        <>
          <ConflictNotice about={comparison}>
            <strong>
              Somebody else has changed {counted(spared.length, "configuration")} since the comparison.
            </strong>{" "}
            Their changes were kept. Below is a new comparison.
          </ConflictNotice>
          <SomeNames title="Not imported" names={spared} />
        </>
      )}
      <p role="status">
        Of the ZIP's configurations, this namespace has {equal.length} equal, {different.length} different and{" "}
        {missing.length} missing.
      </p>
      {different.map((one) => (
        <Different key={nameOf(one)} configuration={one} />
      ))}
      <SomeNames title="Missing, and can be added" names={missing.map(nameOf)} />
      <SomeNames title="Files that were not recognized" names={unrecognized} />
    </>
  );
}

function Different({ configuration }: { readonly configuration: DifferentConfiguration }) {
  const { contents } = configuration;
  const name = nameOf(configuration);
  if (contents === undefined)
    return <p class="field names">{name} differs. Too much differs to show it all.</p>;
  if (contents.present === contents.given)
    return <p class="field names">{name} has the same text. Its type or another field differs.</p>;
  return (
    <Differences
      title={`What the import changes in ${name}`}
      before={contents.present}
      after={contents.given}
    />
  );
}
