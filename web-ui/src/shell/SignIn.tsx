/** Sign-in form, shown instead of all pages until the user is authenticated. */
import { Button, Divider, PasswordInput } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { type FormEvent, useState } from "react";
import { getJson } from "../api/client";
import { keys } from "../api/keys";
import { leaveForProvider } from "../api/provider";
import { signIn } from "../api/session";
import type { ProviderInfo } from "../api/types";
import { Panel } from "../ui/parts";
import { usePageTitle } from "../ui/usePageTitle";

/** `failure`: why the sign-in through the identity provider has failed. */
export function SignIn({ failure }: { failure: string | null }) {
  usePageTitle("Sign in");
  const client = useQueryClient();
  const [token, setToken] = useState("");
  const [refusal, setRefusal] = useState<string | null>(null);
  const [busy, setBusy] = useState(false);
  const submit = async (event: FormEvent) => {
    event.preventDefault();
    setBusy(true);
    try {
      await signIn(token.trim());
      // Retries the queries that were refused.
      await client.resetQueries();
    } catch (error) {
      setRefusal((error as Error).message);
    } finally {
      setBusy(false);
    }
  };
  return (
    <main className="signin">
      <h1><img src="./icon.svg" alt="" /> Millrace</h1>
      <Panel title="Sign in">
        <form className="stack" onSubmit={submit}>
          <Provider failure={failure} />
          <PasswordInput label="Token" description={<>It starts with mrt_. Ask the cluster's operator, or use <code>millrace token create</code>.</>} value={token}
            error={refusal} autoComplete="current-password" autoFocus onChange={(event) => setToken(event.currentTarget.value)} />
          <Button type="submit" loading={busy} disabled={token.trim() === ""}>Sign in</Button>
        </form>
      </Panel>
    </main>
  );
}

function Provider({ failure }: { failure: string | null }) {
  const provider = useQuery({ queryKey: keys.provider, queryFn: () => getJson<ProviderInfo>("/session/provider") });
  const leaving = useMutation({ mutationFn: leaveForProvider });
  const refusal = leaving.error?.message ?? failure;
  if (provider.data?.enabled !== true) return null;
  return (
    <>
      <Button loading={leaving.isPending} onClick={() => leaving.mutate()}>Continue with single sign-on</Button>
      {refusal !== null && <p className="banner tone-bad wrap-anywhere" role="alert">{refusal}</p>}
      <Divider label="or" />
    </>
  );
}
