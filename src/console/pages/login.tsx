/** Shown when the member asks for a token. It offers a sign-in at each issuer, and a field for a token. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Json } from "../../api/types.ts";
import { token } from "../api.ts";
import type { App } from "../app.ts";
import { Status, useRequests } from "../components/form-dialog.tsx";
import { beginSignIn } from "../access/sign-in.ts";
import { useAsked } from "../use-response.ts";

const askEveryMs = 5_000;

export function LoginPage({ app }: { readonly app: App }) {
  const [text, setText] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const turn = Math.floor(Date.now() / askEveryMs);
  const issuers =
    useAsked<Json<"signInIssuers">>("/v1/sign-in", turn, { secret: null }).response?.issuers ?? [];
  const wasRefused = token.get() !== null;
  const enter = (event: Event): void => {
    event.preventDefault();
    token.set(text.trim());
    app.isLoggingIn = false;
    app.reconnect();
    app.tell(null);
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
        {wasRefused ? "The cluster does not know this token." : ""}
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
