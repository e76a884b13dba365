// The menu, with a link to each main section that the page has.

import { goTo } from "./selection.mjs";

const MENU = {
  cause: "Steps", anomaly: "Violation", "replicated-log": "Replicated log", time: "Timeline", logs: "Logs", "messages-title": "Messages", history: "Operations", facts: "Facts",
};

export function menuView() {
  const headings = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(Object.keys(MENU).map((id) => `#${id}`).join()));
  const links = [...headings].map((heading) => {
    heading.tabIndex = -1;
    /** @param {Event} event */
    const click = (event) => {
      // The address keeps the time range and the search.
      event.preventDefault();
      goTo(heading);
    };
    return make("a", { href: `#${heading.id}`, click }, MENU[/** @type {keyof MENU} */ (heading.id)]);
  });
  return make("nav", { class: "menu", "aria-label": "Sections" }, links);
}
