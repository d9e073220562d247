/** The part of the header that says whose rights the page has, and logs in and out. */

import { useState } from "preact/hooks";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { token } from "../api.ts";
import type { App } from "../app.ts";
import { FormDialog, useRequests } from "../components/form-dialog.tsx";
import { beginSignIn, loginChoices, type Choices } from "./sign-in.ts";

export function Account({ app }: { readonly app: App }) {
  const { access } = app.session;
  if (access?.login !== undefined) return <SignedIn app={app} />;
  if (token.get() !== null)
    return (
      <button class="link account" onClick={() => void app.logOut()}>
        Log out {access?.name}
      </button>
    );
  return access?.name === anonymousName ? <LogIn app={app} /> : null;
}

/** Without a token the console only reads. */
function LogIn({ app }: { readonly app: App }) {
  const toggle = (): void => {
    app.isLoggingIn = !app.isLoggingIn;
    app.tell(null);
  };
  return (
    <button class="link account" onClick={toggle}>
      {app.isLoggingIn ? "Go on without a token" : "Log in"}
    </button>
  );
}

function SignedIn({ app }: { readonly app: App }) {
  const [isChoosing, setChoosing] = useState(false);
  const { name, login } = app.session.access!;
  const choices = loginChoices();
  return (
    <div class="account">
      <span>{login === undefined ? name : `${login.person.name} as ${name}`}</span>
      {choices !== null && choices.tokens.length > 1 && (
        <button class="link" onClick={() => setChoosing(true)}>
          Change token
        </button>
      )}
      <button class="link" onClick={() => void app.logOut()}>
        Sign out
      </button>
      {choices !== null && isChoosing && (
        <TokenChoice choices={choices} present={name} onClose={() => setChoosing(false)} />
      )}
    </div>
  );
}

function TokenChoice(props: {
  readonly choices: Choices;
  readonly present: string | null;
  readonly onClose: () => void;
}) {
  const { choices, present, onClose } = props;
  const requests = useRequests();
  const others = choices.tokens.filter((name) => name !== present);
  return (
    <FormDialog title="Change token" requests={requests} onClose={onClose}>
      <p>You have the grants of {present}. To use another token, you sign in again, and this login ends.</p>
      <div class="sign-in">
        {others.map((name) => (
          <button
            key={name}
            type="button"
            onClick={() => requests.run(() => beginSignIn(choices.issuer, name))}
          >
            Sign in as {name}
          </button>
        ))}
      </div>
    </FormDialog>
  );
}
