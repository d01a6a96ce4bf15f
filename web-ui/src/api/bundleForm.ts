/** Builds the upload form from files that the user has chosen together. */

/** In order of precedence: a zip beside a program is data, such as an interpreter's library, and so is a script. */
const BUNDLE_NAMES = [/\.mrb$/i, /\.wasm$/i, /\.zip$/i, /^app\.(py|js|ts)$/, /\.(py|m?js)$/, /\.(ts|sql)$/];

function findBundle(files: File[]): File {
  const candidates = BUNDLE_NAMES.map((pattern) => files.filter(({ name }) => pattern.test(name)));
  const [bundle, another] = candidates.find((found) => found.length > 0) ?? files;
  if (bundle === undefined || another !== undefined) throw new Error("Choose exactly one bundle, program, app.py or app.js, together with any files that it reads.");
  return bundle;
}

export function bundleForm(files: File[], bundleField = "jarfile"): FormData {
  const bundle = findBundle(files);
  const form = new FormData();
  for (const file of files) form.append(file === bundle ? bundleField : "file", file, file.name);
  return form;
}
