// An identity provider for tests. Its clients are services, not people. It prints its address, and tests request tokens
// from its token endpoint.
import { generateKeyPairSync } from 'node:crypto'
import { createServer } from 'node:http'
import Provider from 'oidc-provider'

const key = (type, options, alg) => {
  const { privateKey } = generateKeyPairSync(type, options)
  return { ...privateKey.export({ format: 'jwk' }), alg, use: 'sig' }
}

const client = id => ({
  client_id: id,
  client_secret: 'a-secret-of-the-test',
  grant_types: ['client_credentials'],
  redirect_uris: [],
  response_types: [],
})

// The claims of each client.
const CLAIMS = {
  etl: { tenant: 'acme', groups: ['data-team', 'others'] },
  nobody: { tenant: 'acme', groups: ['others'] },
  lost: { tenant: 'nowhere', groups: ['data-team'] },
  // As Keycloak writes claims. Some providers write a single name as a text.
  analyst: { org: { name: 'acme' }, realm_access: { roles: 'Data Team' } },
  oncall: { org: { name: 'acme' }, realm_access: { roles: ['offline_access', 'cn=sre,ou=groups'] } },
  editor: { org: { name: 'acme' }, realm_access: { roles: 'wiki admin' } },
  owner: { org: { name: 'acme' }, realm_access: { roles: ['admin', 'Data', 'Team'] } },
}

const server = createServer()
server.listen(Number(process.argv[2] ?? 0), '127.0.0.1', () => {
  const issuer = `http://127.0.0.1:${server.address().port}`
  const provider = new Provider(issuer, {
    clients: Object.keys(CLAIMS).map(client),
    jwks: {
      keys: [key('rsa', { modulusLength: 2048 }, 'RS256'), key('ec', { namedCurve: 'P-256' }, 'ES256'), key('ed25519', {}, 'EdDSA')],
    },
    extraTokenClaims: (_, token) => CLAIMS[token.clientId],
    features: {
      clientCredentials: { enabled: true },
      devInteractions: { enabled: false },
      resourceIndicators: {
        enabled: true,
        // https://AUDIENCE/ALGORITHM
        getResourceServerInfo: (_, resource) => {
          const { hostname, pathname } = new URL(resource)
          const alg = pathname.slice(1)
          return { scope: 'jobs', audience: hostname, accessTokenFormat: 'jwt', accessTokenTTL: 600, jwt: { sign: { alg } } }
        },
      },
    },
  })
  server.on('request', provider.callback())
  console.log(issuer)
})
