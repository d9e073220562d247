/** The fields of a check in a request. They are apart from their translation, which agents use without loading zod. */

import { z } from "zod";
import { checkStatuses } from "../../state/registry/checks.ts";
import {
  durationField,
  fields,
  flagField,
  numberField,
  partitionField,
  textField,
  textsField,
  unsupported,
} from "./fields.ts";

export const statusField = z
  .enum(["", ...checkStatuses], { error: "must be passing, warning or critical" })
  .nullish();

const otherKind = unsupported("members run only HTTP, TCP, gRPC and TTL checks");

export const checkFields = fields({
  ID: textField,
  CheckID: textField,
  Name: textField,
  Notes: textField,
  ServiceID: textField,
  Namespace: textField,
  Partition: partitionField,
  Status: statusField,
  TTL: durationField,
  HTTP: textField,
  Method: textField,
  Header: z.record(z.string(), textsField).nullish(),
  Body: textField,
  DisableRedirects: flagField,
  TCP: textField,
  TCPUseTLS: flagField,
  GRPC: textField,
  GRPCUseTLS: flagField,
  TLSServerName: textField,
  TLSSkipVerify: flagField,
  Interval: durationField,
  Timeout: durationField,
  SuccessBeforePassing: numberField,
  FailuresBeforeWarning: numberField,
  FailuresBeforeCritical: numberField,
  DeregisterCriticalServiceAfter: durationField,
  Args: otherKind,
  ScriptArgs: otherKind,
  Script: otherKind,
  DockerContainerID: otherKind,
  UDP: otherKind,
  H2PING: otherKind,
  OSService: otherKind,
  AliasNode: otherKind,
  AliasService: otherKind,
});
export type CheckFields = z.output<typeof checkFields>;
