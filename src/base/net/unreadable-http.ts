/** What an HTTP server without error bodies of its own does with input that it cannot parse. */

import { STATUS_CODES, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";

const statuses: Readonly<Record<string, number>> = {
  ERR_HTTP_REQUEST_TIMEOUT: 408,
  HPE_HEADER_OVERFLOW: 431,
};

/**
 * For the event `clientError`. Node would respond with 400 even to stray bytes after a complete request. That request is
 * carried out, and its client would believe that nothing was done.
 */
export function refuseOrClose(
  { code = "" }: NodeJS.ErrnoException,
  socket: Duplex & { readonly _httpMessage?: ServerResponse | null },
): void {
  const open = socket._httpMessage;
  const status = statuses[code] ?? 400;
  if (socket.writable && open?.req.complete !== true && open?.headersSent !== true)
    socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`);
  socket.destroy();
}
