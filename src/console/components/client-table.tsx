/** A table of clients, for the consumers of a service and for those without a token or TLS. */

import { lastSeenInWords } from "../../api/diagnosis/clients.ts";
import type { ClusterClient } from "../../api/types.ts";

/** Consumers also show what they read. */
export function ClientTable({
  clients,
  areConsumers = false,
}: {
  readonly clients: readonly ClusterClient[];
  readonly areConsumers?: boolean;
}) {
  return (
    <table class="list">
      <thead>
        <tr>
          <th>Address</th>
          <th>Protocol</th>
          <th>Token</th>
          {areConsumers && <th>Reads</th>}
          <th>{areConsumers ? "Last read" : "Last seen"}</th>
        </tr>
      </thead>
      <tbody>
        {clients.map((client) => (
          <tr key={`${client.protocol} ${client.address} ${client.token} ${client.tls}`}>
            <td>{client.address}</td>
            <td>{client.protocol}</td>
            <td>{client.token}</td>
            {areConsumers && <td>{client.reads === "list" ? "many services" : "this service"}</td>}
            <td>{lastSeenInWords(client, Date.now())}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
