import { expect, test } from "vitest";
import { diffLines } from "./diff";

const SIGNS = { same: " ", removed: "-", added: "+", gap: "…" };

const shown = (before: string, after: string) => diffLines(before, after).map(({ kind, text }) => SIGNS[kind] + text).join("|");
const lines = (letters: string) => [...letters].map((letter) => `${letter}\n`).join("");

test("only changes and their neighbours are shown", () => {
  expect(shown(lines("abc"), lines("abc"))).toBe("");
  expect(shown(lines("abcdefghijklmn"), lines("abcdeXghijklmnY"))).toBe("…| c| d| e|-f|+X| g| h| i|…| l| m| n|+Y");
  expect(shown(lines("aa"), lines("aaa"))).toBe(" a| a|+a");
  expect(shown("", lines("a"))).toBe("+a");
});

test("a changed line break is a change", () => {
  expect(shown("a\r\nb", "a\nb")).toBe("-a|+a| b");
});

test("large files that differ everywhere are shown as replaced", () => {
  const numbered = (prefix: string) => Array.from({ length: 3_000 }, (_, at) => `${prefix}${at}\n`).join("");

  expect(diffLines(numbered("a"), numbered("b")).map(({ kind }) => kind).indexOf("added")).toBe(3_000);
});
