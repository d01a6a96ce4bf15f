// The globals that are evaluated on first use. `node-globals.js` has `Buffer`.

import { builtin } from "./builtins.js";
import { lazyModule } from "./libraries.js";

/** The names of the globals, by the modules that export them. */
const EXPORTED = {
  "web/blobs.js": ["Blob", "File", "FormData"],
  "web/compression-streams.js": ["CompressionStream", "DecompressionStream"],
  "web/crypto-key.js": ["CryptoKey"],
  "web/streams.js": [
    "ByteLengthQueuingStrategy",
    "CountQueuingStrategy",
    "ReadableByteStreamController",
    "ReadableStream",
    "ReadableStreamBYOBReader",
    "ReadableStreamBYOBRequest",
    "ReadableStreamDefaultController",
    "ReadableStreamDefaultReader",
    "TextDecoderStream",
    "TextEncoderStream",
    "TransformStream",
    "TransformStreamDefaultController",
    "WritableStream",
    "WritableStreamDefaultController",
    "WritableStreamDefaultWriter",
  ],
};

/**
 * Defines a global that becomes an ordinary one when it is first read or assigned.
 * @param {string | symbol} name @param {() => unknown} load
 */
function defineLazily(name, load) {
  /** @param {unknown} value */
  function settle(value) {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
    return value;
  }
  Object.defineProperty(globalThis, name, { get: () => settle(load()), set: settle, configurable: true });
}

for (const [path, names] of Object.entries(EXPORTED)) {
  for (const name of names) defineLazily(name, () => lazyModule(path)[name]);
}

// The SDK restores a stored Buffer even if the global is concealed, and a bundled SDK cannot import it.
defineLazily(Symbol.for("millrace.Buffer"), () => builtin("buffer").Buffer);

// The code that `loader/adapters.js` adds to packages cannot import the runtime either.
defineLazily(Symbol.for("millrace.clients"), () => lazyModule("loader/http-clients.js"));
