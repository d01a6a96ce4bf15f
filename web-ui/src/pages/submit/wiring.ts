/** The options that connect a WASI program to its input and output. */

export const NO_WIRING = { from: "", to: "", key: "", time: "", window: "", recordSwitch: "" };

export type Wiring = typeof NO_WIRING;

/** Returns the job's arguments for the fields that are filled in. Each text field is named after its option. */
export function wiringArgs({ recordSwitch, ...fields }: Wiring): string[] {
  const args = Object.entries(fields).flatMap(([name, value]) => (value.trim() === "" ? [] : [`--${name}`, value.trim()]));
  return recordSwitch === "" ? args : [...args, recordSwitch];
}
