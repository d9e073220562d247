/** Text to copy into a terminal or a program. */

import { useState } from "preact/hooks";

export function Code({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 2_000);
  };
  return (
    <div class="code">
      <pre>{text}</pre>
      {/* Browsers have a clipboard only for pages from localhost or over TLS. */}
      {"clipboard" in navigator && (
        <button type="button" onClick={() => void copy()}>
          {isCopied ? "Copied" : "Copy"}
        </button>
      )}
    </div>
  );
}
