/** Made at build time by scripts/lib/manual.ts. */
declare module "virtual:manual" {
  // oxlint-disable-next-line typescript/consistent-type-imports -- an ambient module cannot have a relative import
  export const manual: import("../../base/lib/manual.ts").Manual;
}
