// What QuickJS and the component have beyond the types of Node.js.

declare module "millrace:engine" {
  const engine: {
    codec: import("../codec.js").Codec;
    /** Asks the services (`sdk/services`). */
    request(request: string): string;
    /** Return the input of the current call. */
    inputText(): string;
    readInput(): [parsed: any, hasTags: boolean];
    /** Returns `undefined` unless the value is a usual ISO 8601 date or timestamp. */
    parseIsoTime(text: unknown): number | undefined;
    /** Returns what `build/locales.mjs` printed when the runtime was made. */
    usualLocales(): string;
    runMicrotasks(): void;
    /** The listener is called when a promise without a handler is rejected, and again if it gets one. */
    onRejection(listener: (promise: object, reason: unknown, isHandled: boolean) => void): void;
    setModuleHooks(resolve: (specifier: string, importer: string) => string, read: (name: string) => string): void;
  };
  export default engine;
}

interface String {
  toWellFormed(): string;
}

interface Uint8Array {
  toBase64(): string;
  toHex(): string;
}

interface Uint8ArrayConstructor {
  fromBase64(base64: string): Uint8Array<ArrayBuffer>;
}
