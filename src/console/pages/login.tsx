/** Shown when the member asks for a token. */

import { useEffect, useRef, useState } from "preact/hooks";
import { token } from "../api.ts";
import type { App } from "../app.ts";

export function LoginPage({ app }: { readonly app: App }) {
  const [text, setText] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const wasRefused = token.get() !== null;
  const enter = (event: Event): void => {
    event.preventDefault();
    token.set(text.trim());
    app.isLoggingIn = false;
    app.reconnect();
    app.draw();
  };
  return (
    <form class="login" onSubmit={enter}>
      <h1>This cluster asks for a token</h1>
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
      <button class="primary">Log in</button>
    </form>
  );
}
