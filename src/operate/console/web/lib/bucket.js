// Facts about buckets that several pages state.

export const NAME_PATTERN = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
export const NAME_RULE = "3 to 63 lowercase letters, digits, hyphens or dots, with a letter or digit at each end";
export const LOCK_IS_FINAL = "Object lock can never be turned off, and versioning can then never be suspended.";
