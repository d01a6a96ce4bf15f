/** Builds bundles without components, whose manifest defines the graph, for jobs of any shape. */
import { crc32 } from "node:zlib";

/** Returns a zip of one uncompressed file. */
function zip(name, text) {
  const [path, data] = [Buffer.from(name), Buffer.from(text)];
  const fields = Buffer.alloc(26);
  fields.writeUInt16LE(20, 0);
  fields.writeUInt16LE(0x21, 8);
  fields.writeUInt32LE(crc32(data), 10);
  fields.writeUInt32LE(data.length, 14);
  fields.writeUInt32LE(data.length, 18);
  fields.writeUInt16LE(path.length, 22);
  const local = Buffer.concat([Buffer.from("PK\x03\x04"), fields, path, data]);
  const central = Buffer.concat([Buffer.from("PK\x01\x02\x14\x00"), fields, Buffer.alloc(14), path]);
  const end = Buffer.alloc(22);
  end.write("PK\x05\x06");
  end.writeUInt16LE(1, 8);
  end.writeUInt16LE(1, 10);
  end.writeUInt32LE(central.length, 12);
  end.writeUInt32LE(local.length, 16);
  return Buffer.concat([local, central, end]);
}

/**
 * Returns a bundle of native operators. `nodes` maps uids to lines of TOML; `edges` are pairs of uids, all with the
 * same partitioning; `capabilities` maps kinds to the requested names.
 */
export function nativeBundle(name, nodes, edges, { partitioning = "rebalance", capabilities = {} } = {}) {
  const nodeText = Object.entries(nodes).map(([uid, kind]) => `[graph.nodes.${uid}]\n${kind}\n`);
  const edgeText = edges.map(
    ([from, to]) => `[[graph.edges]]\nfrom = "${from}"\nto = "${to}"\npartitioning = "${partitioning}"\nformat = "raw"\n`,
  );
  const head = `[application]\nname = "${name}"\nversion = "1"\n\n[graph]\nname = "${name}"\n`;
  const asked = Object.entries(capabilities).map(([kind, names]) => `${kind} = ${JSON.stringify(names)}\n`);
  const asks = asked.length === 0 ? [] : [`[capabilities]\n${asked.join("")}`];
  return zip("millrace.toml", [head, ...nodeText, ...edgeText, ...asks].join("\n"));
}

/**
 * Returns a bundle with `vertices` / 2 sources and as many sinks, each of which reads two sources. Each source emits
 * `rate` records per second. Edges go to neighbours: connecting all to all would need too many channels.
 */
export function wideBundle(vertices, rate) {
  const half = vertices / 2;
  const nodes = {};
  const edges = [];
  for (let at = 0; at < half; at += 1) {
    nodes[`source${at}`] = `native-source = { connector = "datagen", options = { kind = "sequence", rows-per-second = ${rate} } }`;
    nodes[`sink${at}`] = 'native-sink = { connector = "discard" }';
    edges.push([`source${at}`, `sink${at}`], [`source${at}`, `sink${(at + 1) % half}`]);
  }
  return nativeBundle("wide", nodes, edges, { partitioning: "rescale" });
}

/** A WASI program that copies stdin to stdout: its `_start` calls `fd_read` and `fd_write` until a read returns nothing. */
export const COPY_PROGRAM = Buffer.from(
  "AGFzbQEAAAABDAJgBH9/f38Bf2AAAAJEAhZ3YXNpX3NuYXBzaG90X3ByZXZpZXcxB2ZkX3JlYWQAABZ3YXNpX3NuYXBzaG90X3ByZXZpZXcxCGZkX3dy"
    + "aXRlAAADAgEBBQMBAAEHEwIGbWVtb3J5AgAGX3N0YXJ0AAIKMwExAANAQQBBEDYCAEEEQYAINgIAQQBBAEEBQQQQABpBAUEAQQFBCBABGkEEKAIADQALCw==",
  "base64",
);

/** A WASI program that exits with status 2 as soon as it has read a byte. */
export const FAILING_PROGRAM = Buffer.from(
  "AGFzbQEAAAABEANgBH9/f38Bf2ABfwBgAAACRQIWd2FzaV9zbmFwc2hvdF9wcmV2aWV3MQdmZF9yZWFkAAAWd2FzaV9zbmFwc2hvdF9wcmV2aWV3MQlw"
    + "cm9jX2V4aXQAAQMCAQIFAwEAAQcTAgZtZW1vcnkCAAZfc3RhcnQAAgohAR8AQQBBEDYCAEEEQQE2AgBBAEEAQQFBCBAAGkECEAEL",
  "base64",
);

/** A WASI program that reads its input, and then prints its last argument. */
export const ECHO_PROGRAM = Buffer.from(
  "AGFzbQEAAAABFgRgBH9/f38Bf2ABfwBgAn9/AX9gAAACsQEFFndhc2lfc25hcHNob3RfcHJldmlldzEHZmRfcmVhZAAAFndhc2lfc25hcHNob3RfcHJldmlldzEI"
    + "ZmRfd3JpdGUAABZ3YXNpX3NuYXBzaG90X3ByZXZpZXcxCXByb2NfZXhpdAABFndhc2lfc25hcHNob3RfcHJldmlldzEOYXJnc19zaXplc19nZXQAAhZ3YXNpX3Nu"
    + "YXBzaG90X3ByZXZpZXcxCGFyZ3NfZ2V0AAIDAgEDBQMBAAEHEwIGbWVtb3J5AgAGX3N0YXJ0AAUKawFpAQJ/A0BBAEEQNgIAQQRBgAg2AgBBAEEAQQFBBBAAGkEE"
    + "KAIADQALQQhBDBADGkGAEEGAIBAEGkEIKAIAQQJ0KAL8DyEAQQAgADYCAEEEQf8fQQwoAgBqIABrNgIAQQFBAEEBQQgQARoL",
  "base64",
);
