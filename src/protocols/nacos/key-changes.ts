/** Tells a listener that one key may have changed. Nacos' clients then read it, so they need no more than that. */

import type { Core } from "../../serving/contract.ts";
import { KeyWatch } from "../common/keys/key-selection.ts";

/** Returns how to stop. */
export function onKeyChange(core: Core, name: string, listener: () => void): () => void {
  let watch: KeyWatch;
  const start = (): void => {
    watch = new KeyWatch(core.own, { name }, core.own.view.revision + 1, {
      changed: listener,
      lost,
    });
    watch.start();
  };
  const lost = (_: number, bug?: Error): void => {
    if (bug !== undefined) core.reportBug("a key could not be watched", bug);
    start();
    listener();
  };
  start();
  return () => watch.close();
}
