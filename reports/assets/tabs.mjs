// One pane with several views, of which one is shown.

import { shared } from "./selection.mjs";

/** @typedef {[name: string, parts: (Figure | HTMLElement | null | undefined | false)[]]} Tab A tab without any part is left out. */

/**
 * @param {Tab[]} all
 * @param {string} first The one to show unless the address names another.
 */
export function tabsView(all, first) {
  const tabs = all.flatMap(([name, given]) => {
    const parts = given.flatMap((it) => (!it ? [] : it instanceof HTMLElement ? [{ view: it, render: () => {} }] : [it]));
    const id = name.toLowerCase();
    const click = () => {
      if (shown.id !== id) shared.leaveView();
      open(id);
    };
    const panel = make("section", { class: "panel", "data-tab": id, "aria-label": name, tabindex: 0 }, parts.map((it) => it.view));
    return parts.length > 0 ? [{ id, parts, panel, button: make("button", { type: "button", click }, name) }] : [];
  });
  let shown = tabs[0];
  // A hidden drawing has no width to fit into.
  const render = () => shown.parts.forEach((it) => it.render());
  /** @param {string | null | undefined} id */
  const show = (id) => {
    shown = tabs.find((it) => it.id === id) ?? tabs.find((it) => it.id === first) ?? tabs[0];
    for (const tab of tabs) {
      tab.panel.hidden = tab !== shown;
      tab.button.setAttribute("aria-pressed", String(tab === shown));
    }
    render();
  };
  /** @param {string} id */
  const open = (id) => { shared.link({ tab: id }); show(id); };
  shared.on("finding", (finding) => show(finding && !finding.is_main ? tabs[0].id : first));
  shared.on("address", (given) => { if (given.has("tab")) show(given.get("tab")); });
  shared.on("reveal", (/** @type {HTMLElement} */ element) => {
    const tab = tabs.find((it) => it.panel.contains(element));
    if (tab) open(tab.id);
  });
  const bar = make("nav", { class: "tabs", "aria-label": "Views" }, tabs.map((it) => it.button));
  return { view: make("div", { class: "pane" }, bar, tabs.map((it) => it.panel)), render };
}
