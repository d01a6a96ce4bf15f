// Starts the engine, and saves its memory as the module's initial data. Instances then start without parsing the runtime, and
// share the pages that they do not change. Memory is the only state: the stack pointer is restored when a call returns.

const HEADER_BYTES = 8;
const PAGE_BYTES = 65_536;
const SECTIONS = { memory: 5, data: 11, dataCount: 12 };
const I32_CONST = 0x41;
const END = 0x0b;

/** Encodes a number in LEB128, in a form that is valid both signed and unsigned. @param {number} number */
function encodeNumber(number) {
  const bytes = [];
  for (; number >= 0x40; number >>>= 7) bytes.push((number & 0x7f) | 0x80);
  return [...bytes, number];
}

/** @param {Uint8Array} module */
function* sectionsOf(module) {
  for (let at = HEADER_BYTES; at < module.length;) {
    const id = module[at++];
    let length = 0;
    for (let shift = 0, byte = 0x80; byte & 0x80; shift += 7) {
      byte = module[at++];
      length |= (byte & 0x7f) << shift;
    }
    yield { id, content: module.subarray(at, at + length) };
    at += length;
  }
}

/** @param {Uint8Array} module @param {Record<string, string>} sources @param {Record<string, string>} texts */
function preparedMemory(module, sources, texts) {
  const { Instance, Module } = Reflect.get(globalThis, "WebAssembly");
  const compiled = new Module(module);

  /** @type {Record<string, Record<string, Function>>} */
  const imports = {};
  for (const { module: from, name } of Module.imports(compiled)) {
    imports[from] ??= {};
    imports[from][name] = () => {
      throw new Error(`the runtime must not call ${name} before its snapshot`);
    };
  }
  // A constant clock makes the snapshot reproducible.
  imports.wasi_snapshot_preview1.clock_time_get = (/** @type {number[]} */ ...[, , address]) => {
    memory().writeBigUInt64LE(0n, address);
    return 0;
  };

  const { exports } = new Instance(compiled, imports);
  const memory = () => Buffer.from(exports.memory.buffer);
  const addressOf = (/** @type {string} */ text) => {
    const address = exports.cabi_realloc(0, 0, 1, Buffer.byteLength(text));
    memory().write(text, address);
    return address;
  };

  for (const [name, text] of Object.entries(texts)) {
    const isKept = exports["keep-text"](addressOf(name), addressOf(text));
    if (!isKept) throw new Error(`the text ${name} exceeds the limits in native/texts.c`);
  }

  const error = exports.prepare(addressOf(JSON.stringify(sources)));
  if (error) throw new Error(memory().toString("utf8", error, memory().indexOf(0, error)));
  return memory();
}

/**
 * @param {Uint8Array} module
 * @param {Record<string, string>} sources The modules that the runtime may import as it starts, by their names.
 * @param {Record<string, string>} texts What `engine.text` returns, by name.
 */
export function snapshot(module, sources, texts) {
  const memory = preparedMemory(module, sources, texts);
  const start = memory.findIndex(Boolean);
  const data = memory.subarray(start, memory.findLastIndex(Boolean) + 1);

  // One memory without a maximum, and one active segment.
  const segmentHeader = Buffer.of(1, 0, I32_CONST, ...encodeNumber(start), END, ...encodeNumber(data.length));
  const replacements = {
    [SECTIONS.memory]: Buffer.of(1, 0, ...encodeNumber(memory.length / PAGE_BYTES)),
    [SECTIONS.dataCount]: Buffer.of(1),
    [SECTIONS.data]: Buffer.concat([segmentHeader, data]),
  };

  const parts = [module.subarray(0, HEADER_BYTES)];
  for (const section of sectionsOf(module)) {
    const content = replacements[section.id] ?? section.content;
    parts.push(Buffer.of(section.id, ...encodeNumber(content.length)), content);
  }
  return Buffer.concat(parts);
}
