/** Takes the value of a key or the content of a configuration from a file. */

import { useRef } from "preact/hooks";
import { bytesInWords } from "../../base/lib/in-words.ts";
import type { Requests } from "../components/form-dialog.tsx";
import { mayDiscard } from "../editor/unsaved.ts";
import { refusal } from "./refusal.ts";

/** No value is larger, and a file of gigabytes would stop the tab. */
const bytesMax = 1.5 * 1024 * 1024;

/** A browser refuses to read a file that was saved again after the user chose it. */
export function bytesOfFile(file: File): Promise<ArrayBuffer> {
  return file
    .arrayBuffer()
    .catch(() => Promise.reject(refusal(`${file.name} has changed or cannot be read. Choose it again.`)));
}

/** `onBytes` may throw a refusal. */
export function FileButton(props: {
  readonly requests: Requests;
  readonly onBytes: (bytes: Uint8Array) => void;
}) {
  const input = useRef<HTMLInputElement>(null);
  const take = async (file: File): Promise<string> => {
    if (file.size > bytesMax)
      throw refusal(`${file.name} is larger than the limit of ${bytesInWords(bytesMax)}.`);
    const bytes = await bytesOfFile(file);
    if (!mayDiscard()) return "";
    props.onBytes(new Uint8Array(bytes));
    return `${file.name} is in the editor, and is not stored yet.`;
  };
  return (
    <>
      <button type="button" onClick={() => input.current?.click()}>
        Load a file
      </button>
      <input
        type="file"
        hidden
        ref={input}
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          // So that the same file can be chosen again.
          currentTarget.value = "";
          if (file !== undefined) props.requests.run(() => take(file));
        }}
      />
    </>
  );
}
