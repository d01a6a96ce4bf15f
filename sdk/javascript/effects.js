// Tells from a function's source that it only reads its record, so that a chain need not look for changes.
//
// The answer errs on the safe side: a function that is not understood may change its record, and merely runs more slowly.
// For the same reason, strings are searched like code.

/** Keywords that may precede a parenthesis, and global functions that leave their arguments as they are. */
const READING_FUNCTIONS = new Set(
  `async if return switch typeof Array.isArray BigInt Boolean Date Date.parse Date.UTC JSON.parse JSON.stringify Number
  Number.isFinite Number.isInteger Number.isNaN Object.entries Object.hasOwn Object.keys Object.values String console.log
  isFinite isNaN parseFloat parseInt`.split(/\s+/),
);

/** Methods of strings, numbers, dates and collections that change nothing, and pass no object to a callback. */
const READING_METHODS = new Set(
  `at charAt endsWith get getTime has includes indexOf join match replace replaceAll slice split startsWith substring test
  toFixed toISOString toLowerCase toString toUpperCase trim`.split(/\s+/),
);

/** A method of arrays whose callback is written in place, so that its source is searched too. */
const INLINE_CALLBACK = /\.(?:every|filter|find|map|reduce|some)\((?=\s*(?:\([^()]*\)|[\w$]+)\s*=>)/g;

const HEADER = /^(?:async\s+)?function\b[^(]*/;
const DECLARATION = /\b(?:const|let|var)\s+(?:[\w$]+|\{[\w$\s,]*\})\s*=/g;
const COMPARISON_OR_ARROW = /[=!]==?|=>|(?<![<>])[<>]=/g;

/** An assignment, or something that may hide one: a constructor, a tagged template, a comment or native code. */
const WRITE = /=|\+\+|--|\bdelete\b|\bnew\b(?!\s+Date\b)|[\w$)\]]\s*`[^`]*`|\/[/*]|\[native code\]/;

/** What precedes the parenthesis of a call: anything but an operator or an opening bracket. */
const CALLEE = /([\w$.]+|[^-+*/%&|^!~<>=?:,;({[\s])\s*\(/g;

/** Returns false only if a function cannot change its argument. @param {Function} function_ */
export function mayChangeRecord(function_) {
  if (function_ === Boolean) return false;

  const source = String(function_).replace(HEADER, "").replace(INLINE_CALLBACK, ",(");
  if (WRITE.test(source.replace(DECLARATION, "").replace(COMPARISON_OR_ARROW, ","))) return true;

  return [...source.matchAll(CALLEE)].some(([, callee]) => !onlyReads(callee));
}

/** @param {string} callee */
function onlyReads(callee) {
  if (READING_FUNCTIONS.has(callee) || callee.startsWith("Math.")) return true;

  const dot = callee.lastIndexOf(".");
  return dot >= 0 && READING_METHODS.has(callee.slice(dot + 1));
}
