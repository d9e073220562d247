/** The limits of the registry that were narrower before the rule `wideLimits`. */

export const narrowLimits = {
  tags: 64,
  tagChars: 128,
  metadataPairs: 64,
  metadataKeyChars: 128,
  metadataValueChars: 1024,
  weightMax: 10_000,
} as const;
