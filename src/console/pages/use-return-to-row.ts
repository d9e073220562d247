import { useEffect, useRef } from "preact/hooks";

/**
 * A dialog with an address of its own is a new view, which begins at its top. When it closes, its link in the list gets
 * the focus, and so comes into view again. `address` is that of the open dialog, or null.
 */
export function useReturnToRow(address: string | null): void {
  const last = useRef(address);
  useEffect(() => {
    if (address === null && last.current !== null)
      document.querySelector<HTMLElement>(`.entries a[href="${CSS.escape(last.current)}"]`)?.focus();
    last.current = address;
  }, [address]);
}
