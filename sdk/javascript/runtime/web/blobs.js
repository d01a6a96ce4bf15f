// `Blob`, `File` and `FormData`.

import { library } from "../libraries.js";

export { FormData } from "./form-data.js";

export const { Blob, File } = library("formdata-node");

// The bundler has renamed them.
Object.defineProperty(Blob, "name", { value: "Blob" });
Object.defineProperty(File, "name", { value: "File" });

// The package is older than this method.
Blob.prototype.bytes = async function () {
  return new Uint8Array(await this.arrayBuffer());
};
