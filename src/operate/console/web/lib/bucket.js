// Facts about buckets that several pages state.

export const NAME_PATTERN = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
export const NAME_RULE = "3 to 63 lowercase letters, digits, hyphens or dots, with a letter or digit at each end";
// An existing bucket can have a wider name, for example if Swift has created it.
export const WIDE_NAME_PATTERN = /^\w[\w.-]{0,254}$/;
export const WIDE_NAME_RULE = "1 to 255 letters, digits, underscores, hyphens or dots, with no hyphen or dot first";
export const LOCK_IS_FINAL = "Object lock can never be turned off, and versioning can then never be suspended.";
