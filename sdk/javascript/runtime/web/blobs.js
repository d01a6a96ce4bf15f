// `Blob`, `File` and `FormData`.

import { library } from "../libraries.js";

export { FormData } from "./form-data.js";

export const { Blob, File } = library("formdata-node");

// The package is older than this method.
Blob.prototype.bytes = async function () {
  return new Uint8Array(await this.arrayBuffer());
};
