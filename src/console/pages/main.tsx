import { options, render, type ComponentChildren } from "preact";
import { printable } from "../../base/lib/printable.ts";
import { App } from "../app.ts";
import { Shell } from "./shell.tsx";
import { finishSignIn, isBackFromIssuer } from "../access/sign-in.ts";

// Any text may come from a client, and a character such as U+202E would reverse the rest of its row.
options.vnode = ({ type, props }) => {
  // A text node has no type, and its text as props. Its parent has passed here already.
  if (type !== null && "children" in props) props.children = shown(props.children);
};

function shown(children: ComponentChildren): ComponentChildren {
  if (typeof children === "string") return printable(children);
  return Array.isArray(children) ? children.map(shown) : children;
}

const root = document.querySelector("#app");
if (root === null) throw new Error("index.html has no #app");
const start = (notice: string | null): void =>
  new App((app) => render(<Shell app={app} />, root)).tell(notice);

// The app starts after the sign-in, so that it never asks for the wanted page with other rights.
if (isBackFromIssuer()) {
  render(
    <main>
      <p role="status" class="login quiet">
        Signing in …
      </p>
    </main>,
    root,
  );
  void finishSignIn().then(start);
} else start(null);
