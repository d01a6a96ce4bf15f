// The functions of `user_functions.py` in TypeScript.

import { application } from "millrace";

export const functions = application((env) => {
  env.scalarFunction("step", (sample: { big: bigint } | null) => sample && { ...sample, big: sample.big + 1n });
  env.scalarFunction("parse", (text: string) => BigInt(text));
  env.tableFunction("words", function* (line: string) {
    for (const [place, word] of line.split(" ").filter(Boolean).entries()) yield { word, place };
  });
});
