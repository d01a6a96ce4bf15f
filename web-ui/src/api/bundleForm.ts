/** Builds the upload form from files that the user has chosen together. */

/** In order of precedence: a zip beside a program is data, such as an interpreter's library. */
const BUNDLE_ENDINGS = [".mrb", ".wasm", ".zip"];

function findBundle(files: File[]): File {
  const byEnding = BUNDLE_ENDINGS.map((ending) => files.filter(({ name }) => name.toLowerCase().endsWith(ending)));
  const [bundle, another] = byEnding.find((found) => found.length > 0) ?? files;
  if (bundle === undefined || another !== undefined) throw new Error("Choose exactly one bundle or program, together with any files that it reads.");
  return bundle;
}

export function bundleForm(files: File[]): FormData {
  const bundle = findBundle(files);
  const form = new FormData();
  for (const file of files) form.append(file === bundle ? "jarfile" : "file", file, file.name);
  return form;
}
