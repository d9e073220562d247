/** What starts this process again after it has exited. Advice for operators depends on it. */

import { existsSync } from "node:fs";

function detect(): "kubernetes" | "systemd" | "container" | undefined {
  if (process.env["KUBERNETES_SERVICE_HOST"] !== undefined) return "kubernetes";
  // The test of sd_booted(3). It comes first, because a container with systemd is operated like a machine.
  if (existsSync("/run/systemd/system")) return "systemd";
  // Docker and Podman create these files.
  return ["/.dockerenv", "/run/.containerenv"].some(existsSync) ? "container" : undefined;
}

export const platform = detect();
