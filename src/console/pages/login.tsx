/** Shown when the member asks for a token. It offers a sign-in at each issuer, and a field for a token. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Json } from "../../api/types.ts";
import { cleanToken } from "../../base/lib/access-token.ts";
import { ApiError, ask } from "../api.ts";
import type { App } from "../app.ts";
import { Status, useRequests } from "../components/form-dialog.tsx";
import { beginSignIn } from "../access/sign-in.ts";
import { useAsked } from "../use-response.ts";

const askEveryMs = 5_000;

export function LoginPage({ app }: { readonly app: App }) {
  const [text, setText] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const { response } = useAsked<Json<"signInIssuers">>("/v1/sign-in", { everyMs: askEveryMs, secret: null });
  const issuers = response?.issuers ?? [];
  const requests = useRequests();
  // The tab keeps only a secret that has worked, so a wrong one is sent once and leaves the form as it is.
  const logIn = async (): Promise<void> => {
    const secret = cleanToken(text);
    if (secret === null || secret === "")
      throw new ApiError(400, {
        detail: "This is not a token. A token is one word, without spaces and without quotes around it.",
      });
    await ask("/v1/whoami", { secret });
    app.logIn(secret);
  };
  const enter = (event: Event): void => {
    event.preventDefault();
    requests.run(logIn);
  };
  return (
    <form class="login" onSubmit={enter}>
      {issuers.length === 0 ? <h1>This cluster asks for a token</h1> : <SignIn issuers={issuers} />}
      <p class="quiet">It stays in this tab until you close it, and is sent only to this member.</p>
      <label class="field">
        Token
        <input
          ref={field}
          type="password"
          autocomplete="off"
          required
          value={text}
          aria-describedby="refused"
          onInput={({ currentTarget }) => setText(currentTarget.value)}
        />
      </label>
      <p id="refused" role="alert" class="progress failed">
        {requests.status.kind === "failed" && requests.status.text}
      </p>
      <button class={issuers.length === 0 ? "primary" : ""}>Log in</button>
    </form>
  );
}

function SignIn({ issuers }: { readonly issuers: readonly string[] }) {
  const requests = useRequests();
  return (
    <>
      <h1>Sign in to this cluster</h1>
      <div class="sign-in">
        {issuers.map((issuer) => (
          <button
            key={issuer}
            type="button"
            class="primary"
            onClick={() => requests.run(() => beginSignIn(issuer))}
          >
            Sign in with {issuer}
          </button>
        ))}
      </div>
      <Status requests={requests} />
      <h2>Or use a token</h2>
    </>
  );
}
