/** Asks before an edit is lost. Only one dialog is open at a time, so there is at most one edit. */

import { useLayoutEffect } from "preact/hooks";

let isOpen = false;

/** For the open dialog. It also guards against a reload, and against closing the tab. */
export function useUnsaved(isUnsaved: boolean): void {
  useLayoutEffect(() => {
    if (!isUnsaved) return;
    const warn = (event: Event): void => event.preventDefault();
    isOpen = true;
    addEventListener("beforeunload", warn);
    return () => {
      isOpen = false;
      removeEventListener("beforeunload", warn);
    };
  }, [isUnsaved]);
}

export function hasEdit(): boolean {
  return isOpen;
}

/** True if there is no edit, or the user gives it up. */
export function mayDiscard(): boolean {
  return !isOpen || confirm("Discard your changes?");
}
