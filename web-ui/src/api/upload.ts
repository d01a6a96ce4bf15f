/** Sends a file of any size. Uses XMLHttpRequest, since `fetch` does not report the progress of a request's body. */
import { formatBytes } from "../format/numbers";
import { ApiError, errorOf } from "./errors";
import { requestUrl, tenantHeaders } from "./urls";

/** An upload is given up after this time without progress or an answer. */
const STALL_MS_MAX = 5 * 60_000;

const BROKEN = "The connection broke during the upload. A proxy or a quota may have refused a file of this size.";

/** `progress` gets texts such as "1.20 MiB of 5.00 MiB". */
export function upload(method: "POST" | "PUT", path: string, file: Blob, progress: (text: string) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open(method, requestUrl(path));
    const headers = { ...tenantHeaders(), "content-type": "application/octet-stream" };
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    let stall = setTimeout(() => request.abort(), STALL_MS_MAX);
    request.upload.onprogress = ({ loaded }) => {
      clearTimeout(stall);
      stall = setTimeout(() => request.abort(), STALL_MS_MAX);
      progress(`${formatBytes(loaded)} of ${formatBytes(file.size)}`);
    };
    request.onloadend = () => {
      clearTimeout(stall);
      if (request.status >= 200 && request.status < 300) resolve();
      else reject(request.status === 0 ? new ApiError(0, BROKEN) : errorOf(request.status, request.responseText));
    };
    request.send(file);
  });
}
