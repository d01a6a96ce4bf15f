export { application } from "./application.js";
export { registerClass } from "./classes.js";
export { files, native, streams } from "./connectors.js";
export { customSink, customSource } from "./custom.js";
export { kafka } from "./kafka.js";
export { states } from "./states.js";
export { triggers, windows } from "./windows.js";
