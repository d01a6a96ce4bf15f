/** Cache keys of the queries. */
export const keys = {
  overview: ["overview"] as const,
  config: ["config"] as const,
  session: ["session"] as const,
  provider: ["provider"] as const,
  jobs: ["jobs"] as const,
  taskManagers: ["taskmanagers"] as const,
  taskManager: (id: string) => ["taskmanager", id] as const,
  members: ["members"] as const,
  bundles: ["bundles"] as const,
  job: (id: string) => ["job", id] as const,
  figures: (id: string) => ["figures", id] as const,
  checkpoints: (id: string) => ["checkpoints", id] as const,
  exceptions: (id: string) => ["exceptions", id] as const,
  results: (id: string) => ["results", id] as const,
  /** History of a path's metrics, collected by polling. */
  metrics: (path: string, aggregation: string | undefined) => ["metrics", path, aggregation ?? null] as const,
  /** Anything else, by its path. */
  paths: ["path"] as const,
  path: (path: string) => ["path", path] as const,
};
