/** Lists a folder, in as many requests as the user asks for. */
import { useInfiniteQuery } from "@tanstack/react-query";
import { request } from "../../api/client";
import { ApiError, hasStatus } from "../../api/errors";
import { keys } from "../../api/keys";
import type { FileList } from "../../api/types";
import { pathOf } from "../../api/urls";

const POLL_MS = 10_000;

/** A folder that does not exist is empty: the first upload makes it. */
async function list(path: string, hidden: boolean, after: string | null): Promise<FileList> {
  const query = new URLSearchParams({ hidden: `${hidden}`, ...(after === null ? {} : { after }) });
  try {
    const response = await request("GET", `${path}?${query}`);
    if (!response.headers.has("content-disposition")) return (await response.json()) as FileList;
    await response.body?.cancel();
    throw new ApiError(400, "This is a file, not a directory.");
  } catch (error) {
    if (hasStatus(error, 404) && path !== "/files") return { files: [], more: false };
    throw error;
  }
}

export function useFolder(folder: readonly string[], hidden: boolean) {
  const path = pathOf("files", ...folder);
  return useInfiniteQuery({
    queryKey: [...keys.path(path), hidden],
    queryFn: ({ pageParam }) => list(path, hidden, pageParam),
    initialPageParam: null as string | null,
    getNextPageParam: ({ files, more }) => (more ? files.at(-1)?.path : null),
    select: ({ pages }) => pages.flatMap(({ files }) => files),
    refetchInterval: POLL_MS,
  });
}
