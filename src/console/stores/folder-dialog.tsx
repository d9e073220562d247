/** The dialog that deletes a folder of keys. It counts and names them first. */

import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { keyStoreTitles, type KeyStoreName } from "../../api/key-stores.ts";
import type { ListedKey } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { FormDialog, useRequests } from "../components/form-dialog.tsx";
import { ConflictNotice } from "./conflict.tsx";
import { deleteAnnounced, keysIn, changedSince } from "./folder-deletion.ts";
import { SomeNames } from "./some-names.tsx";

interface Announced {
  readonly keys: readonly ListedKey[];
  /** The keys that a deletion has left, because they were new or had changed. */
  readonly spared: readonly ListedKey[];
}

/** `children` are warnings about this folder. */
export function DeleteFolderDialog(props: {
  readonly store: KeyStoreName;
  readonly prefix: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { store, prefix, onClose, children } = props;
  const requests = useRequests();
  const [leaving] = useState(() => new AbortController());
  const folder = { store, prefix, left: leaving.signal };
  const [announced, setAnnounced] = useState<Announced | null>(null);
  /** While a deletion is under way, or after it has failed. */
  const [remaining, setRemaining] = useState<number | null>(null);
  useEffect(() => {
    requests.run(async () => setAnnounced({ keys: await keysIn(folder), spared: [] }));
    return () => leaving.abort();
  }, []);
  const names = useMemo(() => announced?.keys.map(({ key }) => key) ?? [], [announced]);
  const leased = useMemo(() => announced?.keys.filter(({ hasLease }) => hasLease).length ?? 0, [announced]);
  const dialog = { title: `Delete the folder ${prefix}`, requests, onClose };
  if (announced === null) return <FormDialog {...dialog} />;

  const count = counted(names.length, "key");
  const remove = async (): Promise<string> => {
    if (!confirm(`Delete ${count} in ${prefix}? This cannot be undone.`)) return "";
    const keys = await deleteAnnounced(folder, announced.keys, setRemaining);
    setAnnounced({ keys, spared: changedSince(keys, announced.keys) });
    setRemaining(null);
    return keys.length === 0 ? "The folder is deleted." : "";
  };
  return (
    <FormDialog
      {...dialog}
      onSubmit={remove}
      buttons={names.length > 0 && <button class="primary">Delete {count}</button>}
    >
      <p class="state quiet">
        {keyStoreTitles[store]} · {count}, subfolders included
        {leased > 0 && ` · ${leased} held by a client's lease or session`}
      </p>
      {names.length > 0 && children}
      {announced.spared.length > 0 && (
        <>
          <ConflictNotice about={announced}>
            <strong>
              Somebody else has written {counted(announced.spared.length, "key")} since the folder was listed.
            </strong>{" "}
            Only the unchanged keys were deleted. The list shows what is left.
          </ConflictNotice>
          <SomeNames title="New or changed" names={announced.spared.map(({ key }) => key)} />
        </>
      )}
      <SomeNames title="To be deleted" names={names} />
      {remaining !== null && (
        <p>
          {names.length - remaining} of {count} deleted so far. Close stops the deletion.
        </p>
      )}
    </FormDialog>
  );
}
