/** The instances of a service or of a machine, the worst first. A row opens the instance's dialog. */

import { useMemo, useRef, useState } from "preact/hooks";
import { leavesInWords } from "../../api/diagnosis/held.ts";
import { remarkOn } from "../../api/diagnosis/service.ts";
import type { InstanceJson, Json } from "../../api/types.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { shownMetadata } from "../../base/lib/reserved.ts";
import { instancePath } from "../../client/cluster/paths.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import { actionsFor } from "../actions/actions.ts";
import type { App } from "../app.ts";
import { Checks, checksInShort } from "./checks.tsx";
import { Leases } from "./leases.ts";
import { machineOf } from "../machines/machines.ts";
import { Mark, stateOfInstance } from "../components/marks.tsx";
import { compareNames } from "../order.ts";
import { writeRoute } from "../route.ts";
import { useAsked } from "../use-response.ts";
import { VirtualList } from "../components/virtual-list.tsx";

export function InstanceList(props: {
  readonly app: App;
  readonly instances: readonly InstanceJson[];
  readonly of: "service" | "machine";
  readonly name: string;
}) {
  const { app, instances, of, name } = props;
  const { namespace } = app.route;
  const [opened, setOpened] = useState<InstanceJson | null>(null);
  // Leases are asked for by service. On a machine that would be a request for each row, so only the dialog asks.
  const service = of === "service" ? name : (opened?.service ?? "");
  const leases = useMemo(() => new Leases(namespace, service, () => app.draw()), [namespace, service]);
  return (
    <div class={`of-${of}`}>
      {instances.length > 0 && (
        <div class="instance titles" aria-hidden="true">
          <span />
          <span>Instance</span>
          <span>Version</span>
          <span>Zone</span>
          <span>Protocol</span>
          <span>Weight</span>
          {of === "service" && <span>Lease</span>}
        </div>
      )}
      <VirtualList
        label={`${counted(instances.length, "instance")} of ${name}, the worst first`}
        items={instances.toSorted(worstFirst)}
        keyOf={({ service, id }) => `${service} ${id}`}
        row={(instance) => (
          <Row
            instance={instance}
            leases={of === "service" ? leases : null}
            onOpen={() => setOpened(instance)}
          />
        )}
      />
      {opened !== null && (
        <InstanceDialog
          app={app}
          opened={opened}
          leases={leases}
          isOnMachine={of === "machine"}
          onClose={() => setOpened(null)}
        />
      )}
    </div>
  );
}

/** It stays open when the instance leaves, and then says so. */
function InstanceDialog(props: {
  readonly app: App;
  readonly opened: InstanceJson;
  readonly leases: Leases;
  readonly isOnMachine: boolean;
  readonly onClose: () => void;
}) {
  const { app, opened, leases, isOnMachine, onClose } = props;
  const { id, service } = opened;
  const present = app.live.registry.services.get(service)?.instances.get(id);
  const last = useRef(opened);
  last.current = present ?? last.current;
  return (
    <ActionDialog
      app={app}
      title={id}
      actions={actionsFor(last.current, present === undefined ? null : leases.leftMs(id))}
      gone={present === undefined ? `${id} is no longer registered.` : undefined}
      onClose={onClose}
    >
      {present === undefined ? (
        <p class="state">
          <Mark sign="empty" /> not registered
        </p>
      ) : (
        <Facts instance={present} isOnMachine={isOnMachine} />
      )}
    </ActionDialog>
  );
}

function worstFirst(left: InstanceJson, right: InstanceJson): number {
  const rank = ({ suspect, status, override }: InstanceJson): number =>
    suspect === true ? 0 : status === "down" ? 1 : status !== "up" ? 2 : override !== undefined ? 3 : 4;
  const field = left.service === right.service ? "id" : "service";
  return rank(left) - rank(right) || compareNames(left[field], right[field]);
}

/** `leases`: null on a machine, where the row names its service instead. */
function Row(props: {
  readonly instance: InstanceJson;
  readonly leases: Leases | null;
  readonly onOpen: () => void;
}) {
  const { instance, leases, onOpen } = props;
  const { id, service, port, status, weight, version, zone, protocol = "native", tags } = instance;
  const { sign, word } = stateOfInstance(instance);
  const noCalls = status === "up" && weight === 0 ? "gets no calls: its weight is 0" : "";
  const why = [remarkOn(instance), noCalls].filter(Boolean).join("; ");
  return (
    <button class="instance" onClick={onOpen} aria-haspopup="dialog">
      <Mark sign={sign} />
      <span class="name">
        {leases === null ? service : id} <span class="word">{word === "up" ? "" : word}</span>
        <small>
          {[...(leases === null ? [id, `port ${port}`] : [hostAndPort(instance)]), ...tags].join(" · ")}
        </small>
        {why !== "" && <small class="why">{why}</small>}
      </span>
      <span class="version">{version}</span>
      <span class="zone">{zone}</span>
      <span class="protocol">{protocol}</span>
      <span class="weight">{weight}</span>
      {leases !== null && <Lease instance={instance} leftMs={leases.leftMs(id)} />}
    </button>
  );
}

function Lease({ instance, leftMs }: { readonly instance: InstanceJson; readonly leftMs: number | null }) {
  const { ttlMs, heartbeats, suspect, held, checks = [] } = instance;
  if (held !== undefined) return <span class="lease">{leavesInWords(held, Date.now())}</span>;
  if (heartbeats === false) return <span class="lease">{checksInShort(checks)}</span>;
  if (leftMs === null) return <span class="lease" />;
  // The lease has ended, and `leftMs` is how much longer the instance is kept.
  if (suspect === true && !checks.some((check) => check.held))
    return <span class="lease">kept for {timeInWords(leftMs)}</span>;
  const share = Math.min(1, leftMs / ttlMs);
  return (
    <span class={`lease ${share < 0.34 ? "late" : ""}`}>
      <span class="bar" aria-hidden="true">
        <i style={{ width: `${share * 100}%` }} />
      </span>
      {leftMs === 0 ? "ended" : `${timeInWords(Math.ceil(leftMs / 1_000) * 1_000)} left`}
    </span>
  );
}

/** They link to the page that is not open: the service, or the machine. */
function Facts({
  instance: listed,
  isOnMachine,
}: {
  readonly instance: InstanceJson;
  readonly isOnMachine: boolean;
}) {
  // Only the response for a single instance has the time until an override ends.
  const single = useAsked<Json<"singleInstance">>(instancePath(listed), {
    version: listed.revision,
  }).response;
  const instance = single !== null && single.instance.revision >= listed.revision ? single.instance : listed;
  const { namespace, service, host, status, version, zone, weight, tags, metadata } = instance;
  const { protocol = "native", registeredAt, ttlMs, heartbeats, checks = [] } = instance;
  const { sign, word } = stateOfInstance(instance);
  // The checks have lines of their own.
  const remark = remarkOn({
    ...instance,
    checks: [],
    suspect: checks.some(({ held }) => held) ? undefined : instance.suspect,
  });
  const lease = heartbeats === false ? "without a lease" : `lease of ${timeInWords(ttlMs)}`;
  const facts = {
    Service: isOnMachine ? <a href={writeRoute({ page: "service", namespace, service })}>{service}</a> : null,
    Address: isOnMachine ? (
      hostAndPort(instance)
    ) : (
      <a href={writeRoute({ page: "machines", namespace, item: [machineOf(host)] })}>
        {hostAndPort(instance)}
      </a>
    ),
    Version: version,
    Zone: zone,
    Protocol: protocol,
    Weight: weight,
    Registered: `${timeInWords(Math.max(0, Date.now() - Date.parse(registeredAt)))} ago, ${lease}`,
    Tags: tags.length === 0 ? null : tags.join(", "),
  };
  return (
    <>
      <p class="state">
        <Mark sign={sign} />{" "}
        {remark === "" || remark === "drained" ? word : instance.held ? remark : `${word}: ${remark}`}
        {status !== "up" && ". Discovery does not return it."}
      </p>
      <Checks checks={checks} />
      <dl class="facts">
        {[...Object.entries(facts), ...shownMetadata(metadata)].map(
          ([name, value], i) =>
            value != null && (
              <div key={i}>
                <dt>{name}</dt>
                <dd>{value}</dd>
              </div>
            ),
        )}
      </dl>
    </>
  );
}
