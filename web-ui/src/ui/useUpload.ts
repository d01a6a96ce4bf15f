/** Uploads a file with its progress in a notification, and then loads the page's data again. */
import { useRefresh } from "../api/queries";
import { upload } from "../api/upload";
import { runOperation } from "./operation";

export function useUpload(): (method: "POST" | "PUT", path: string, file: File) => Promise<void> {
  const refresh = useRefresh();
  return async (method, path, file) => {
    const words = { going: `Uploading ${file.name}`, done: `${file.name} is uploaded`, failed: `${file.name} was not uploaded` };
    await runOperation(words, (progress) => upload(method, path, file, progress));
    void refresh();
  };
}
