// `node:os`. Its answers are the same on every machine, so that results do not depend on where a task runs.

import { lacking } from "./errors.js";
import { process } from "./process.js";

const ABOUT_THE_MACHINE = [
  "freemem",
  "getPriority",
  "loadavg",
  "networkInterfaces",
  "setPriority",
  "totalmem",
  "uptime",
  "userInfo",
];

export const os = {
  EOL: "\n",
  devNull: "/dev/null",
  arch: () => process.arch,
  availableParallelism: () => 1,
  cpus: () => [],
  endianness: () => "LE",
  homedir: () => "/",
  hostname: () => "localhost",
  platform: () => process.platform,
  release: () => "",
  tmpdir: () => "/tmp",
  type: () => "WASI",
  ...lacking("os", ABOUT_THE_MACHINE, "a job cannot see its machine"),
};
