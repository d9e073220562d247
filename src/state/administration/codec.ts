/** The commands of this folder as arrays of fields, and back. The order of fields is a format on disk. */

import { accessRights, grantKinds, type Grant } from "../../base/lib/access-token.ts";
import { auditActions } from "../../base/lib/audit.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import type { Person } from "../../base/lib/person.ts";
import { quotaFields, readQuota } from "../common/quotas.ts";
import type { AdministrationCommand } from "./commands.ts";
import type { AnonymousGrants } from "./view.ts";

export function administrationFields(command: AdministrationCommand): readonly unknown[] {
  switch (command.kind) {
    case "addToken":
      return [command.name, command.digest, command.grants.map(grantFields), command.lifetimeMs];
    case "rotateToken":
      return [command.name, command.digest, command.overlapMs];
    case "changeToken": {
      const { name, grants, lifetime, endsPrevious, ifGrants } = command;
      const expected = ifGrants === undefined ? [] : [ifGrants.map(grantFields)];
      return [name, grants && grants.map(grantFields), lifetime && [lifetime.ms], endsPrevious, ...expected];
    }
    case "removeToken":
      return [command.name];
    case "addLogin": {
      const { digest, token, person, lifetimeMs, isRenewable } = command;
      return [digest, token, ...personFields(person), lifetimeMs, ...(isRenewable ? [true] : [])];
    }
    case "renewLogins":
      return [command.digests];
    case "endLogins":
      return [command.personId, command.digest];
    case "expireLogins":
      return [command.until];
    case "setAnonymous":
      return anonymousFields(command);
    case "setQuota":
      return quotaFields(command);
    case "recordAction":
      return [command.action, command.subject, command.detail];
  }
}

export function readAdministration(
  kind: AdministrationCommand["kind"],
  fields: FieldReader,
): AdministrationCommand {
  switch (kind) {
    case "addToken":
      return {
        kind,
        name: fields.text(),
        digest: fields.text(),
        grants: fields.nested("grants", readGrants),
        lifetimeMs: fields.integerOrNull(),
      };
    case "rotateToken":
      return { kind, name: fields.text(), digest: fields.text(), overlapMs: fields.integer() };
    case "changeToken":
      return {
        kind,
        name: fields.text(),
        grants: fields.nestedOrNull("grants", readGrants),
        lifetime: fields.nestedOrNull("lifetime", (lifetime) => ({ ms: lifetime.integerOrNull() })),
        endsPrevious: fields.boolean(),
        ...(fields.hasMore() && { ifGrants: fields.nested("ifGrants", readGrants) }),
      };
    case "removeToken":
      return { kind, name: fields.text() };
    case "addLogin":
      return {
        kind,
        digest: fields.text(),
        token: fields.text(),
        person: readPerson(fields),
        lifetimeMs: fields.integer(),
        ...(fields.hasMore() && fields.boolean() && { isRenewable: true as const }),
      };
    case "renewLogins":
      return { kind, digests: fields.list("digests", (item) => item.text()) };
    case "endLogins":
      return { kind, personId: fields.text(), digest: fields.textOrNull() };
    case "expireLogins":
      return { kind, until: fields.integer() };
    case "setAnonymous":
      return { kind, ...readAnonymous(fields) };
    case "setQuota":
      return { kind, ...readQuota(fields) };
    case "recordAction":
      return { kind, action: fields.oneOf(auditActions), subject: fields.text(), detail: fields.text() };
  }
}

export function personFields({ id, name }: Person): readonly unknown[] {
  return [id, name];
}

export function readPerson(fields: FieldReader): Person {
  return { id: fields.text(), name: fields.text() };
}

export function anonymousFields({ grants, networks, defaultNamespace }: AnonymousGrants): readonly unknown[] {
  return [grants.map(grantFields), networks, ...(defaultNamespace === undefined ? [] : [defaultNamespace])];
}

export function readAnonymous(fields: FieldReader): AnonymousGrants {
  return {
    grants: fields.nested("grants", readGrants),
    networks: fields.list("networks", (item) => item.text()),
    ...(fields.hasMore() && { defaultNamespace: fields.text() }),
  };
}

export function grantFields({ right, on, namespace, prefix, isExact }: Grant): readonly unknown[] {
  return [right, on, namespace, prefix, ...(isExact ? [true] : [])];
}

export function readGrants(fields: FieldReader): readonly Grant[] {
  const grants: Grant[] = [];
  while (fields.hasMore())
    grants.push(
      fields.nested("grant", (grant) => ({
        right: grant.oneOf(accessRights),
        on: grant.oneOf(grantKinds),
        namespace: grant.textOrNull(),
        prefix: grant.text(),
        ...(grant.hasMore() && grant.boolean() && { isExact: true as const }),
      })),
    );
  return grants;
}
