/** The counts of a service without instances, as a new object. The registry and the console count from there. */
export function noInstances() {
  return { total: 0, up: 0, starting: 0, draining: 0, down: 0, suspect: 0, outOfService: 0 };
}
