import { expect, test } from "vitest";
import type { TokenInfo } from "../../api/types";
import { madeBy, makerOf } from "./makers";

const token = (id: string, by: string | null) => ({ id, name: id.toUpperCase(), "created-by": by }) as TokenInfo;
const first = token("a", "user:auth0:7");
const TOKENS = [token("c", "token:b"), first, token("b", "token:a"), token("d", "token:gone"), token("e", null)];

test("a maker is named if it is known", () => {
  expect(TOKENS.map((one) => makerOf(one, TOKENS))).toEqual(["token B", "user auth0:7", "token A", "token gone", "–"]);
});

test("what a token made includes what those made", () => {
  expect(madeBy(first, TOKENS).map(({ id }) => id)).toEqual(["b", "c"]);
});
