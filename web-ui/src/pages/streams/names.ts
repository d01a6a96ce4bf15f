/** The rule for names of streams. */
export const NAME_RULE = "Up to 100 letters, digits, dots, underscores and hyphens, beginning with a letter or digit.";

export function isStreamName(name: string): boolean {
  return /^[A-Za-z0-9][\w.-]{0,99}$/.test(name);
}
