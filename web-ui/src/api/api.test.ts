import { expect, test } from "vitest";
import { errorOf } from "./errors";
import { tenantOf } from "./tenant";
import { linkUrl, pathOf, requestUrl } from "./urls";

test("a name cannot lead a request to another route", () => {
  expect(requestUrl(pathOf("files", "a b", "../c?#", "..d", "%2e%2e"))).toBe("v1/files/a%20b/..%2Fc%3F%23/..d/%252e%252e");
  for (const path of [pathOf("files", "..", "tokens"), pathOf("secrets", "."), "/jobs/%2E./tenants", "/jobs/a\\..\\b", "/streams/..?from=0"]) {
    expect(() => requestUrl(path), path).toThrow(/cannot be/);
  }
});

test("a link names the tenant of the route", () => {
  expect(["", "#/files", "#/files?tenant=", "#/files?a=b&tenant=acme"].map(tenantOf)).toEqual([null, null, null, "acme"]);
  expect(linkUrl("/events", null)).toBe("v1/events");
  expect(linkUrl("/events", "acme")).toBe("v1/events?tenant=acme");
  expect(linkUrl("/streams/a?from=3", "a&b")).toBe("v1/streams/a?from=3&tenant=a%26b");
});

test("a proxy's refusal is explained, and the cluster's own is kept", () => {
  expect(errorOf(413, "<html>").message).toMatch(/client_max_body_size/);
  expect(errorOf(413, '{"errors":["At most 8 MiB."]}').message).toBe("At most 8 MiB.");
  expect(errorOf(502, "<html>").isUnreachable).toBe(true);
  expect(errorOf(502, '{"errors":["The leader is gone."]}').isUnreachable).toBe(false);
  expect(errorOf(500, "null").message).toBe("The cluster answered 500.");
});
