/** Mounts the dashboard. */
import "@mantine/core/styles.css";
import "@mantine/notifications/styles.css";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/parts.css";
import "./styles/tables.css";
import { MantineProvider } from "@mantine/core";
import { Notifications } from "@mantine/notifications";
import { QueryCache, QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { followSignOuts } from "./api/drafts";
import { hasStatus } from "./api/errors";
import { keys } from "./api/keys";
import { returnFromProvider } from "./api/provider";
import { shouldRetry } from "./api/queries";
import { isUnknown } from "./api/session";
import { App } from "./app";
import { cssVariables, theme } from "./theme";

const client: QueryClient = new QueryClient({
  // Leaves the pages if the token was revoked or the tenant suspended.
  queryCache: new QueryCache({
    onError: (error, query) => {
      const isOfSignIn = query.queryKey[0] === keys.session[0] || query.queryKey[0] === keys.provider[0];
      if ((isUnknown(error) || hasStatus(error, 403)) && !isOfSignIn) void client.invalidateQueries({ queryKey: keys.session });
    },
  }),
  defaultOptions: {
    queries: { retry: shouldRetry, staleTime: 1_000, refetchOnWindowFocus: true, networkMode: "always" },
    mutations: { networkMode: "always" },
  },
});

followSignOuts();

// Another tab may have signed in as somebody else while the user was away. The sign-in form must keep what was typed.
function checkSession(): void {
  const isSignedIn = client.getQueryState(keys.session)?.status === "success";
  if (isSignedIn && document.visibilityState === "visible") void client.invalidateQueries({ queryKey: keys.session });
}
addEventListener("focus", checkSession);
document.addEventListener("visibilitychange", checkSession);

void returnFromProvider().then((signInFailure) => {
  const root = document.getElementById("root");
  if (root === null) return;
  createRoot(root).render(
    <StrictMode>
      <QueryClientProvider client={client}>
        <MantineProvider theme={theme} cssVariablesResolver={cssVariables} defaultColorScheme="auto">
          <Notifications position="bottom-right" autoClose={6_000} limit={4} />
          <App signInFailure={signInFailure} />
        </MantineProvider>
      </QueryClientProvider>
    </StrictMode>,
  );
});
