/** Runs Debian's nginx in front of a cluster, below a path prefix. All that is not set here is nginx's default. */
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { PAGE } from "./browser.js";
import { dyingWithUs, repository, until } from "./cluster.js";

const PREFIX = "millrace";

/** Returns locations that serve `MILLRACE_PAGE`. The browser's driver cannot do that after a redirect. */
async function pageLocations(folder, cluster) {
  if (PAGE === undefined) return "";
  symlinkSync(resolve(PAGE), join(folder, PREFIX));
  const policy = (await fetch(cluster.url)).headers.get("content-security-policy");
  return `
    location = /${PREFIX}/ { root ${folder}; try_files /${PREFIX}/index.html =404; add_header content-security-policy "${policy}"; }
    location /${PREFIX}/assets/ { root ${folder}; types { text/javascript js; text/css css; } }`;
}

/** Returns the dashboard's `url` behind the proxy, and `stop`. */
export async function startProxy(cluster) {
  const folder = join(cluster.folder, "nginx");
  mkdirSync(folder);
  // nginx cannot choose a port and tell it.
  const port = Number(execFileSync(join(repository, "target/debug/millrace-test-server"), ["port"]));
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join(" ");
  writeFileSync(join(folder, "nginx.conf"), `
    daemon off; master_process off; pid nginx.pid;
    events {}
    http {
      access_log off; ${temporary}
      server {
        listen 127.0.0.1:${port};
        location /${PREFIX}/ { proxy_pass ${cluster.url}; }
        ${await pageLocations(folder, cluster)}
      }
    }`);
  const [command, ...args] = dyingWithUs([process.env.NGINX ?? "/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log"]);
  const child = spawn(command, args, { stdio: ["ignore", "ignore", "inherit"] });
  const exited = new Promise((done) => child.once("exit", done));
  const url = `http://127.0.0.1:${port}/${PREFIX}/`;
  await until("nginx answers", () => {
    if (child.exitCode !== null) throw new Error("nginx did not start: `scripts/setup --tests` installs it, or NGINX names it");
    return fetch(url).then(({ ok }) => ok, () => false);
  });
  return { url, stop: () => child.kill("SIGKILL") && exited };
}
