// Asks an API for the city of each order's customer.
import { application, streams } from "millrace";

const API = "https://api.example.com";

type Order = { customer: string };

async function withCity({ customer }: Order) {
  try {
    const url = `${API}/customers/${encodeURIComponent(customer)}`;
    const response = await fetch(url, { signal: AbortSignal.timeout(10_000) });
    if (!response.ok) return { customer, error: `status ${response.status}` };

    const { city } = await response.json();
    return { customer, city };
  } catch (error) {
    // An exception would restart the job, which then tries this order again.
    return { customer, error: String(error) };
  }
}

export const functions = application((env) => {
  env
    .read(streams.json<Order>("starter-in"), { uid: "input" })
    // This sends one request at a time. For many at once, use `lookup`.
    .map(withCity)
    .write(streams.json("starter-out"), { uid: "output" });
});
