import assert from "node:assert/strict";
import { test } from "node:test";

import { replay } from "millrace/testing";

import { functions } from "../app.js";

test("the record passes", async () => {
  assert.deepEqual((await replay(functions, "bad.capture")).output, ["THE RECORD"]);
});
