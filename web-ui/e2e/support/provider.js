/** An identity provider for browsers: oidc-provider, from the packages of `tests/servers/oidc`, with a sign-in page of our own. */
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { repository } from "./cluster.js";

const { default: Provider } = await import(pathToFileURL(createRequire(join(repository, "tests/servers/oidc/")).resolve("oidc-provider")));

const CLIENT = { client_id: "dashboard", client_secret: "a-secret-of-the-test" };

const USERS = {
  ada: { tenant: "acme", groups: ["data team"] },
  bob: { tenant: "acme", groups: ["others"] },
};

/** Has a link for each user, and one that refuses. */
async function interact(provider, request, response) {
  const user = new URL(request.url, provider.issuer).searchParams.get("user");
  if (user === null) {
    response.setHeader("content-type", "text/html");
    return response.end([...Object.keys(USERS), "nobody"].map((name) => `<a href="?user=${name}">${name}</a>`).join(" "));
  }
  if (!(user in USERS)) return provider.interactionFinished(request, response, { error: "access_denied", error_description: "<b>No</b> such user" });
  const grant = new provider.Grant({ accountId: user, clientId: CLIENT.client_id });
  grant.addOIDCScope("openid team");
  return provider.interactionFinished(request, response, { login: { accountId: user }, consent: { grantId: await grant.save() } });
}

/** Returns the cluster's `options` for this provider, `register`, which takes the dashboard's URL, and `stop`. */
export async function startProvider() {
  const server = createServer();
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  // For a browser this is another site than the dashboard's 127.0.0.1, as a real provider is.
  const issuer = `http://localhost:${server.address().port}`;
  const register = (url) => {
    const provider = new Provider(issuer, {
      clients: [{ ...CLIENT, redirect_uris: [url] }],
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      claims: { openid: ["sub"], team: ["tenant", "groups"] },
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...USERS[sub] }) }),
      pkce: { required: () => true },
      features: { devInteractions: { enabled: false } },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    });
    const answer = provider.callback();
    server.on("request", (request, response) => (request.url.startsWith("/interaction/") ? interact(provider, request, response) : answer(request, response)));
  };
  const settings = {
    issuer, audience: "millrace", "client-id": CLIENT.client_id, "client-secret": CLIENT.client_secret, scopes: "openid team",
    "tenant-claim": "tenant", "role-claim": "groups", roles: "data team=developer",
  };
  const stop = () => {
    server.close();
    server.closeAllConnections();
  };
  return { options: Object.entries(settings).flatMap(([name, value]) => ["-D", `security.oidc.${name}=${value}`]), register, stop };
}
