/** A card for each starter, with a link to the editor for each of its languages. */
import type { ReactElement } from "react";
import { Link } from "../../router";
import { Icon } from "../../ui/Icon";
import { LANGUAGES, TOPICS } from "./topics";
import "./start.css";

export function Starters(): ReactElement {
  return (
    <ul className="starters" aria-label="Starters">
      {TOPICS.map(({ id, title, text, icon, languages }) => (
        <li key={id}>
          <h3><span><Icon name={icon} /></span> {title}</h3>
          <p className="dim">{text}</p>
          <div className="row">
            {languages.map((language) => (
              <Link key={language} to={["starter", `${id}.${language}`]} aria-label={`${title} in ${LANGUAGES[language]}`}>{LANGUAGES[language]}</Link>
            ))}
          </div>
        </li>
      ))}
    </ul>
  );
}
