// Passes on the webhook requests that have a valid signature.
import { createHmac, timingSafeEqual } from "node:crypto";
import { application, streams } from "millrace";

type Delivery = { headers: Record<string, string>; body: string };

function isSigned({ headers, body }: Delivery): boolean {
  const secret = process.env.HOOK_SECRET;
  if (!secret) throw new Error("set the variable HOOK_SECRET");

  const digest = Buffer.from(createHmac("sha256", secret).update(body).digest("hex"));
  const signature = Buffer.from(headers["x-signature"] ?? "");

  const isValid = signature.length === digest.length && timingSafeEqual(signature, digest);
  if (!isValid) console.log("dropped a request with a wrong signature");
  return isValid;
}

export const functions = application((env) => {
  env
    // This stream stores each request with its headers and its exact body.
    .read(streams.json<Delivery>("starter-in"), { uid: "input" })
    .filter(isSigned)
    .map(({ body }) => ({ verified: JSON.parse(body) }))
    .write(streams.json("starter-out"), { uid: "output" });
});
