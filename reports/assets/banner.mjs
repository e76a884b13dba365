// What happened: the verdict, one or two sentences, and the list of findings.

import { shared } from "./selection.mjs";

/**
 * @typedef {{
 *   check: string, title: string, moment: number | null, may_be_later: boolean, follows: boolean, is_main: boolean, headline: string, detail: string | null,
 *   quote: string | null, quote_title: string | null, anomaly: number | null, invariant: string | null,
 * }} Finding
 */

/** @type {Record<string, string>} */
const SIGNS = {
  valid: "M9 18.5l6 6L26 11",
  invalid: "M11 11l13 13M24 11L11 24",
  unknown: "M12.5 13.5a5 5 0 1 1 7 4.5c-1.4.7-2 1.5-2 3.2M17.5 26v.2",
  "not-exercised": "M11 17.5h13",
  "harness-failure": "M17.5 9.5v10.5M17.5 25v.3",
};

/** @param {string} verdict */
function sign(verdict) {
  return draw("svg", { class: "sign", viewBox: "0 0 35 35", "aria-hidden": "true" },
    draw("circle", { cx: 17.5, cy: 17.5, r: 16, fill: "currentColor" }),
    draw("path", { d: SIGNS[verdict] || "", class: "sign-mark", "stroke-width": 3.4, "stroke-linecap": "round", "stroke-linejoin": "round" }));
}

/**
 * Sets what is between backticks as code, and keeps a time with its unit.
 * @param {string} text
 */
export function prose(text) {
  return text.split(/`([^`\n]+)`/).map((part, at) => (at % 2 === 1 ? make("code", {}, part) : part.replace(/(?<=\d) (?=m?s\b)/g, "\u00a0")));
}

/**
 * The finding that an address asks for: by its number, or from a hunt's page by its anomaly or its check.
 * @type {(page: Page, given: URLSearchParams) => Finding | undefined}
 */
function linkedFinding({ findings, anomalies }, given) {
  const names = given.getAll("anomaly").map((it) => it.toLowerCase());
  /** @param {Finding} it */
  const isNamed = ({ anomaly: at, check }) => check === given.get("check")
    || (at !== null && (names.includes(String(at + 1)) || names.includes(anomalies[at].name.toLowerCase())));
  return findings[Number(given.get("finding")) - 1] ?? findings.find((it) => it.is_main && isNamed(it)) ?? findings.find(isNamed)
    ?? findings.find((it) => it.is_main) ?? findings[0];
}

/** @type {(page: Page, finding: Finding) => void} */
export function chooseFinding(page, finding) {
  shared.leaveView();
  shared.link({ finding: page.findings.indexOf(finding) + 1, anomaly: "", check: "", t: "", line: "", step: "", op: "", tab: "" });
  shared.setFinding(finding);
}

/** @param {Page} page */
export function bannerView(page) {
  const headline = make("p", { id: "headline", class: "reason" });
  const buttons = page.findings.map((it) => make("button", { type: "button", click: () => chooseFinding(page, it) },
    make("span", { class: "when" }, it.moment === null ? "" : `${it.may_be_later ? "≥" : ""}${clock(it.moment)} s`), make("span", { title: it.follows ? `${it.title}, which may follow from an earlier one` : it.title }, it.follows && "↳ ", it.title)));
  shared.on("finding", (/** @type {Finding | undefined} */ finding) => {
    headline.replaceChildren(make("span", {}, prose(finding?.headline ?? page.headline)));
    buttons.forEach((it, at) => it.setAttribute("aria-pressed", String(page.findings[at] === finding)));
    const chosen = finding && buttons[page.findings.indexOf(finding)];
    if (chosen) side.scrollTop = clamp(side.scrollTop, chosen.offsetTop + chosen.offsetHeight - side.clientHeight, chosen.offsetTop);
  });
  shared.on("address", (given) => shared.setFinding(linkedFinding(page, given)));
  const more = page.findings_left_out && make("p", { class: "soft left-out" }, page.findings_left_out);
  const side = make("div", { class: "findings", role: "group", "aria-label": "Findings, in the order of time" }, buttons);
  return make("header", { class: `banner ${page.verdict} ${page.weak ? "weak" : ""}` },
    make("div", { class: "told", tabindex: 0 },
      make("h1", {}, sign(page.verdict), make("span", { class: "word" }, page.word), make("span", { class: "name" }, page.brief.join(" · "))),
      page.weak && make("p", { class: "reason" }, prose(page.weak)),
      headline),
    buttons.length > 0 && make("div", { class: "listed" }, side, more));
}
