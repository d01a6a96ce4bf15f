/**
 * The build: one folder of static files that the binary embeds. Paths are relative, so the page also works below a prefix.
 * `vite` and `vite preview` proxy API requests to a running cluster (MILLRACE, default 127.0.0.1:8081).
 */
import { defineConfig } from "vitest/config";

const cluster = `http://${process.env.MILLRACE ?? "127.0.0.1:8081"}`;
const proxy = { "/v1": { target: cluster, changeOrigin: true } };

export default defineConfig({
  base: "./",
  esbuild: { jsx: "automatic" },
  build: {
    target: "es2022",
    modulePreload: { polyfill: false },
    rollupOptions: {
      // Ignores warnings about directives for server-side React, which the dashboard does not use.
      onwarn: (warning, warn) => {
        if (warning.code !== "MODULE_LEVEL_DIRECTIVE") warn(warning);
      },
      output: { manualChunks: { react: ["react", "react-dom", "react-dom/client"] } },
    },
  },
  worker: { format: "es" },
  server: { proxy },
  preview: { proxy },
  // A busy machine needs more than the default of five seconds for the tests with large tables.
  test: { include: ["src/**/*.test.ts"], testTimeout: 60_000 },
});
