/** The state of the page, and when it is drawn. */

import type { AccessRight, ResourceKind } from "../base/lib/access-token.ts";
import { token, type ApiError } from "./api.ts";
import type { NewSecret } from "./access/new-secret.ts";
import { Live } from "./live.ts";
import { Session, type Failure } from "./session.ts";
import { isOfCluster, isOfServices, readRoute, writeRoute, type Route } from "./route.ts";
import { endLogin, forgetSecret, loginSecret } from "./access/sign-in.ts";
import { hasEdit, mayDiscard } from "./editor/unsaved.ts";

/** Changes of the registry are drawn at most this often, milliseconds. What the user does is drawn at once. */
const drawEveryMs = 250;

export class App {
  route: Route = readRoute(location.hash);
  session: Session;
  live: Live;
  /** Grows whenever the pages must forget what they have shown. */
  generation = 0;
  /** The user has asked for the login page, although the member responds without a token. */
  isLoggingIn = false;
  /** Why a sign-in failed, or what became of the login. */
  notice: string | null = null;
  /** A secret that the user has not dismissed yet. It outlasts the page, and the token of this tab. */
  newSecret: NewSecret | null = null;
  readonly #draw: () => void;
  #drawnMs = 0;
  /** How far each view was scrolled when it was left, by its address. */
  readonly #scrolled = new Map<string, number>();
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(draw: (app: App) => void) {
    this.#draw = () => draw(this);
    this.session = this.#beginSession();
    this.live = this.#follow(this.route.namespace);
    token.onRefused = (error) => this.#refused(error);
    // The browser would scroll before the other view is drawn.
    history.scrollRestoration = "manual";
    history.replaceState("seen", "");
    addEventListener("hashchange", ({ oldURL }) => {
      if (!mayDiscard()) return history.pushState("seen", "", oldURL);
      this.#scrolled.set(oldURL, scrollY);
      this.route = readRoute(location.hash);
      if (!isOfCluster(this.route.page) && this.route.namespace !== this.live.namespace) this.#followAnew();
      this.draw();
      this.#begin();
    });
    // Ages and the time left on leases change without news.
    setInterval(() => this.#drawSoon(), 1_000);
  }

  /** Changes the address without a new entry in the browser's history. */
  replaceRoute(change: Partial<Route>): void {
    this.route = { ...this.route, ...change };
    history.replaceState("seen", "", writeRoute(this.route));
    this.draw();
  }

  /** Forgets everything, and starts again with the secret that the tab has now. */
  reconnect(): void {
    this.session.stop();
    this.session = this.#beginSession();
    this.generation += 1;
    this.#followAnew();
  }

  /** Of the sources that the present page shows. */
  get failures(): readonly Failure[] {
    const ofWatch = isOfServices(this.route.page) ? this.live.failure : null;
    return [...(ofWatch === null ? [] : [ofWatch]), ...this.session.failures];
  }

  /** The member has accepted this secret. */
  logIn(secret: string): void {
    token.set(secret);
    this.isLoggingIn = false;
    this.reconnect();
    this.tell(null);
  }

  showSecret(secret: NewSecret | null): void {
    this.newSecret = secret;
    this.draw();
  }

  /** Shows the notice above every page. Null removes it. */
  tell(notice: string | null): void {
    this.notice = notice;
    this.draw();
  }

  /** Forgets the secret at once, even if the member does not answer. A login also ends in the cluster. */
  async logOut(): Promise<void> {
    const login = loginSecret();
    forgetSecret();
    this.reconnect();
    this.tell(null);
    if (login !== null && !(await endLogin(login)))
      this.tell(
        "This tab has forgotten your login, but the cluster did not confirm its end. It may stay valid until it expires or an administrator ends it.",
      );
  }

  /** Whether the token has this right on some resource of the kind. */
  may(right: AccessRight, kind: ResourceKind = "services"): boolean {
    return this.session.may(right, kind);
  }

  draw(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#drawnMs = performance.now();
    this.#draw();
  }

  /** A new view begins at its top. On the way back, a view is where it was. */
  #begin(): void {
    const isNew = history.state === null;
    scrollTo(0, isNew ? 0 : (this.#scrolled.get(location.href) ?? 0));
    document.querySelector<HTMLElement>("#main")?.focus({ preventScroll: true });
    history.replaceState("seen", "");
  }

  #beginSession(): Session {
    return new Session(
      () => this.#drawSoon(),
      () => this.#accessChanged(),
    );
  }

  /** An open edit stays, because it is the user's own text. Everything around it is read again. */
  #accessChanged(): void {
    if (!hasEdit()) this.generation += 1;
    this.#followAnew();
    this.draw();
  }

  #follow(namespace: string): Live {
    return new Live(this.session, namespace, () => this.#drawSoon());
  }

  /** A page of the cluster has no namespace, and leaves the last one as it is. */
  #followAnew(): void {
    this.live.stop();
    this.live = this.#follow((isOfCluster(this.route.page) ? this.live : this.route).namespace);
  }

  /** The secret is not sent again: the member would soon refuse every wrong token from this address. */
  #refused({ message }: ApiError): void {
    const wasLogin = loginSecret() !== null;
    forgetSecret();
    this.reconnect();
    this.isLoggingIn = true;
    this.tell(
      wasLogin
        ? "Your login has expired or was ended. Sign in again."
        : `Your token no longer works. ${message}`,
    );
  }

  #drawSoon(): void {
    if (document.hidden) return;
    this.#timer ??= setTimeout(() => this.draw(), this.#drawnMs + drawEveryMs - performance.now());
  }
}
