/** Failures of requests, and their words. A proxy in front of the cluster answers in HTML, and needs an explanation. */
import type { Errors } from "./types";

export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.name = "ApiError";
    this.status = status;
  }

  /** Whether the server answered that it has no such path or object. */
  get isMissing(): boolean {
    return this.status === 404 || this.status === 405 || this.status === 501;
  }

  get isUnreachable(): boolean {
    return this.status === 0;
  }
}

export function hasStatus(error: unknown, status: number): error is ApiError {
  return error instanceof ApiError && error.status === status;
}

const TOO_LARGE = "A proxy in front of the cluster refuses requests of this size (413). Ask the operator to raise its limit: "
  + "in nginx it is client_max_body_size, by default 1 MB.";

/** Returns the message in a body of the cluster, or null if the body is not one of its errors. */
export function messageIn(body: string): string | null {
  try {
    const { errors } = JSON.parse(body) as Partial<Errors>;
    return errors?.length ? errors.join("\n") : null;
  } catch {
    return null;
  }
}

export function errorOf(status: number, body: string): ApiError {
  const message = messageIn(body);
  if (message !== null) return new ApiError(status, message);
  if (status === 413) return new ApiError(status, TOO_LARGE);
  if (status === 502 || status === 504) return new ApiError(0, `The proxy in front of the cluster got no answer from it (${status}).`);
  return new ApiError(status, `The cluster answered ${status}.`);
}
