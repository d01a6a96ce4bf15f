// Starts `error.stack` with the name and the message, as V8 does. Programs often log nothing else of an error.

const { captureStackTrace: captureFrames } = Error;
const { get: engineStack } = /** @type {{ get(): unknown }} */ (Object.getOwnPropertyDescriptor(Error.prototype, "stack"));

/** A stack that the program has made itself stays as it is. @param {object} error @param {unknown} stack */
function withHeading(error, stack) {
  if (typeof stack !== "string" || !/^(?: {4}at |$)/.test(stack)) return stack;

  try {
    return `${Error.prototype.toString.call(error)}\n${stack}`.trimEnd();
  } catch {
    // A getter of the message may need fields that the constructor has not set yet.
    return stack;
  }
}

/** @param {{ stack?: unknown }} error @param {Function} [innermostHidden] */
function captureStackTrace(error, innermostHidden) {
  captureFrames(error, innermostHidden ?? captureStackTrace);
  error.stack = withHeading(error, error.stack);
}

Error.captureStackTrace = captureStackTrace;
Reflect.defineProperty(Error.prototype, "stack", {
  get() {
    return withHeading(this, engineStack.call(this));
  },
});
