/** Capabilities that an application requests, and whether each is granted. */
export function Capabilities({ asked, granted }: { asked: readonly string[]; granted: readonly string[] }) {
  if (asked.length === 0) return <p className="dim">None: the code can access only records, state and timers.</p>;
  return (
    <>
      <ul className="capabilities" data-testid="capabilities">
        {asked.map((name) => (
          <li key={name}><span className="chip mono">{name}</span> <span className="dim small">{granted.includes(name) ? "granted" : "not granted"}</span></li>
        ))}
      </ul>
      {asked.some((name) => !granted.includes(name)) && (
        <p className="dim small">A call fails if its capability is not granted. An admin grants hosts and variables
          with <code>millrace tenant allow</code>; they apply from the job's next start.</p>
      )}
    </>
  );
}
