// The job's functions, and the job as a plain loop over ordered orders.

const WINDOW_MS = 60_000;
const RECENT_MAX = 3;
const SKU = /^([A-Z]+)-(\d+)(?:-([A-Z]+))?$/;

export function linesOf(order) {
  const { id, email, address } = order.customer;
  const domain = email.split("@")[1].toLowerCase();
  const percent = order.coupon ? 90 : 100;

  const lines = [];
  for (const item of order.items) {
    const sku = SKU.exec(item.sku);
    if (!sku) continue;

    const category = sku[1].toLowerCase();
    lines.push({
      customer: id,
      category,
      group: `${address.country}/${domain}/${category}`,
      cents: Math.floor((item.cents * (item.quantity ?? 1) * percent) / 100),
    });
  }
  return lines;
}

export const newProfile = () => ({ lines: 0, spent: 0, recent: [] });

/** Adds a line to its customer's profile. */
export function saleOf(profile, line) {
  const repeat = profile.recent.includes(line.category);
  profile.lines += 1;
  profile.spent += line.cents;
  profile.recent.push(line.category);
  if (profile.recent.length > RECENT_MAX) profile.recent.shift();
  return { group: line.group, cents: line.cents, repeat, spent: profile.spent };
}

export function add(totals = { lines: 0, cents: 0, repeats: 0, most: 0 }, sale) {
  totals.lines += 1;
  totals.cents += sale.cents;
  if (sale.repeat) totals.repeats += 1;
  totals.most = Math.max(totals.most, sale.spent);
  return totals;
}

/** Returns a function that takes an order, and returns the rows of the window that it ends. */
export function loop() {
  const profiles = new Map();
  const open = new Map();
  let start = 0;

  return (order) => {
    let ended = [];
    const time = Date.parse(order.placed);
    if (time >= start + WINDOW_MS) {
      ended = Array.from(open, ([group, totals]) => ({ group, start, ...totals }));
      open.clear();
      start = time - (time % WINDOW_MS);
    }
    if (order.status === "cancelled") return ended;

    for (const line of linesOf(order)) {
      let profile = profiles.get(line.customer);
      if (!profile) profiles.set(line.customer, (profile = newProfile()));
      const sale = saleOf(profile, line);
      open.set(sale.group, add(open.get(sale.group), sale));
    }
    return ended;
  };
}
