// What QuickJS and the component have beyond the types of Node.js.

declare module "millrace:functions/services@0.1.0" {
  export function request(request: string): string;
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

interface RegExp {
  readonly unicodeSets: boolean;
}
