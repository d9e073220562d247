/** Shows a new secret above whatever page there is, until the user closes it. */

import type { App } from "../app.ts";
import { Code } from "../components/code.tsx";
import { FormDialog, useRequests } from "../components/form-dialog.tsx";
import type { NewSecret } from "./new-secret.ts";

export function SecretDialog({ app, made }: { readonly app: App; readonly made: NewSecret }) {
  const { name, secret, repeat } = made;
  const requests = useRequests();
  return (
    <FormDialog
      title={`The secret of ${name}`}
      isUnsaved={repeat !== null}
      requests={requests}
      onSubmit={async () => repeat?.()}
      onClose={() => app.showSecret(null)}
      buttons={repeat !== null && <button class="primary">Send it again</button>}
    >
      <p class="state">Copy it now: it is not shown again.</p>
      <Code text={secret} />
      {repeat !== null && (
        <p class="failed">
          The member has not confirmed the request, so this secret may or may not work. It is safe to send the
          request again.
        </p>
      )}
    </FormDialog>
  );
}
