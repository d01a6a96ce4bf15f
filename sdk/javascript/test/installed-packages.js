// A use of each of the popular packages that packages.test.js runs only from a ZIP file with node_modules.

const SECRET = "a secret of thirty-two characters";
const NOW_S = 1_700_000_000;

/** Answers every request with this JSON. */
const answering = (body) => async () => new Response(JSON.stringify(body), { headers: { "content-type": "application/json" } });

export const USES = {
  "@anthropic-ai/sdk": [
    () => import("@anthropic-ai/sdk"),
    (Anthropic) =>
      new Anthropic({ apiKey: "key", fetch: answering({ content: [] }) }).messages.create({
        model: "m",
        max_tokens: 1,
        messages: [],
      }),
  ],
  axios: [
    () => import("axios"),
    async (axios) => [
      (await axios.post("http://localhost/", { a: 1 }, { adapter: "fetch", env: { fetch: answering([1]) } })).data,
      (await axios.get("data:;base64,/wA=", { responseType: "arraybuffer" })).data.toString("hex"),
    ],
  ],
  bcryptjs: [() => import("bcryptjs"), (bcrypt) => bcrypt.compareSync("secret", bcrypt.hashSync("secret", 4))],
  cheerio: [() => import("cheerio"), ({ load }) => load("<ul><li>a &amp; b<li>c</ul>")("li").first().text()],
  "crypto-js": [() => import("crypto-js"), (js) => js.AES.decrypt(js.AES.encrypt("ü", SECRET), SECRET).toString(js.enc.Utf8)],
  dotenv: [() => import("dotenv"), (dotenv) => [dotenv.config({ quiet: true }).parsed, process.env.GREETING]],
  "form-data": [
    () => import("form-data"),
    (Form) => {
      const form = new Form();
      form.setBoundary("b");
      form.append("file", Buffer.from([255, 0]), "a.bin");
      return [form.getHeaders(), form.getBuffer().toString("hex")];
    },
  ],
  handlebars: [() => import("handlebars"), ({ compile }) => compile("{{#each a}}<{{this}}>{{/each}}")({ a: [1, "&"] })],
  "iconv-lite": [() => import("iconv-lite"), (iconv) => iconv.encode("東京", "shift_jis").toString("hex")],
  joi: [
    () => import("joi"),
    (joi) => joi.object({ mail: joi.string().email({ tlds: false }) }).validate({ mail: "a" }).error.message,
  ],
  jose: [
    () => import("jose"),
    async ({ SignJWT, jwtVerify }) => {
      const key = new TextEncoder().encode(SECRET);
      const token = await new SignJWT({ sub: "ann" }).setProtectedHeader({ alg: "HS256" }).sign(key);
      return [token, (await jwtVerify(token, key)).payload];
    },
  ],
  jsonwebtoken: [
    () => import("jsonwebtoken"),
    (jwt) => [jwt.sign({ iat: NOW_S }, SECRET), jwt.verify(jwt.sign({ sub: "ann", iat: NOW_S }, SECRET), SECRET)],
  ],
  "libphonenumber-js": [() => import("libphonenumber-js"), (parse) => parse("030 123456", "DE").formatInternational()],
  "lodash-es": [() => import("lodash-es"), (_) => [_.chunk([1, 2, 3], 2), _.cloneDeep({ a: new Date(0) })]],
  marked: [() => import("marked"), ({ marked }) => marked.parse("# a\n*b* [c](d)")],
  mustache: [() => import("mustache"), (mustache) => mustache.render("{{a}}", { a: "<" })],
  "node-fetch": [
    () => import("node-fetch"),
    async (nodeFetch) => {
      // The application cannot send requests while it loads, so this one is aborted.
      const refusal = await nodeFetch("http://localhost/", { signal: AbortSignal.abort() }).catch(({ name }) => name);
      const reply = new nodeFetch.Response("ü", { headers: { a: "1" } });
      return [refusal, reply.headers.raw().a, (await reply.buffer()).toString("hex")];
    },
  ],
  openai: [
    () => import("openai"),
    (OpenAI) =>
      new OpenAI({ apiKey: "key", fetch: answering({ choices: [] }) }).chat.completions.create({ model: "m", messages: [] }),
  ],
  "p-retry": [
    () => import("p-retry"),
    (retry) => retry((attempt) => (attempt < 2 ? Promise.reject(new Error("no")) : attempt), { minTimeout: 1 }),
  ],
  pino: [
    () => import("pino"),
    (pino) => {
      const lines = [];
      pino({ base: null, timestamp: false, redact: ["secret"] }, { write: (line) => lines.push(line) }).info({ secret: SECRET });
      return lines;
    },
  ],
  ramda: [() => import("ramda"), (R) => R.pipe(R.map(R.inc), R.sum)([1, 2])],
  rxjs: [() => import("rxjs"), (rx) => rx.lastValueFrom(rx.of(1, 2).pipe(rx.delay(1), rx.toArray()))],
  stripe: [
    () => import("stripe"),
    async (Stripe) => {
      const { webhooks } = new Stripe("sk_test_1");
      const payload = '{"id":"ü"}';
      const header = webhooks.generateTestHeaderString({ payload, secret: SECRET });
      return [webhooks.constructEvent(payload, header, SECRET), await webhooks.constructEventAsync(payload, header, SECRET)];
    },
  ],
  "ua-parser-js": [
    () => import("ua-parser-js"),
    ({ UAParser }) => UAParser("Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0").browser,
  ],
  xml2js: [() => import("xml2js"), (xml) => xml.parseStringPromise('<a b="1"><c>ü</c></a>')],
  yaml: [() => import("yaml"), (yaml) => yaml.stringify(yaml.parse("a: [1, !!binary AQI=]\nb: {c: ü}"))],
  yup: [
    () => import("yup"),
    (yup) =>
      yup
        .object({ n: yup.number().min(2) })
        .validate({ n: 1 })
        .catch((error) => error.message),
  ],
};
