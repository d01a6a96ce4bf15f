/** Addresses at which JobManagers listen. */

/** Returns the address if it has a port, or else null. A process that does not listen reports no port. */
export function listening(address: string | null | undefined): string | null {
  const port = Number(/:(\d+)$/.exec(address ?? "")?.[1] ?? 0);
  return port > 0 ? (address ?? null) : null;
}
