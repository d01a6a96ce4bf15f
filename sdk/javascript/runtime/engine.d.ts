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
    /** Returns a text that `build/runtime.mjs` has put into the snapshot. Throws if there is none. */
    text(name: string): string;
    /** Evaluates such a text as a script, and returns its value. */
    evaluateText(name: string): any;
    /** The text must be well-formed. */
    encodeUtf8(text: string): Uint8Array<ArrayBuffer>;
    /** Returns `undefined` unless the bytes are well-formed. */
    decodeUtf8(bytes: Uint8Array): string | undefined;
    runMicrotasks(): void;
    /** The listener is called when a promise without a handler is rejected, and again if it gets one. */
    onRejection(listener: (promise: object, reason: unknown, isHandled: boolean) => void): void;
    /**
     * `names` are those that a static import takes: "*" for the namespace object, and "" for `export *`. `import()` has none.
     * `prepare` fills in `import.meta`, and may return an object to use as the module's namespace.
     */
    setModuleHooks(
      resolve: (specifier: string, importer: string, names: string[] | undefined) => string,
      read: (name: string) => string,
      prepare: (meta: Record<string, unknown>, name: string) => object | undefined,
    ): void;
    /** Evaluates a module, and returns its exports. Returns `undefined` if it would have to wait. */
    importNow(name: string): any;
    /** Like an indirect `eval`, but stack frames have the name. */
    evaluateScript(text: string, name: string): any;
    /** In a getter of `globalThis`, returns whether the global is read as a variable, and not by `typeof` or as a property. */
    isVariableRead(name: string): boolean;
  };
  export default engine;
}

interface String {
  toWellFormed(): string;
}

interface Uint8Array {
  toBase64(options?: { alphabet?: "base64url"; omitPadding?: boolean }): string;
  toHex(): string;
}

interface Uint8ArrayConstructor {
  fromBase64(base64: string, options?: { alphabet?: "base64" | "base64url" }): Uint8Array<ArrayBuffer>;
  fromHex(hex: string): Uint8Array<ArrayBuffer>;
}
