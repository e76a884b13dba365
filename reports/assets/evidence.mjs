// The evidence for the chosen finding, or else what the run has tested. Below either are the nodes at the cursor.

import { prose } from "./banner.mjs";
import { shared } from "./selection.mjs";

/** @typedef {import("./banner.mjs").Finding} Finding */

/** @param {string | null} text */
const quoteView = (text) => text && make("pre", { class: "log quote", tabindex: 0, "aria-label": "What the nodes wrote" }, text);

/** @type {(title: string, sentences: (string | null)[]) => HTMLElement | false} */
function sentencesView(title, sentences) {
  const items = sentences.flatMap((it) => (it ? [make("li", {}, prose(it))] : []));
  return items.length > 0 && make("div", { class: "sentences" }, make("h2", {}, title), make("ul", {}, items));
}

/** @param {Page} page */
function coverageView(page) {
  const passed = page.work.checks.filter((it) => it.verdict === "valid").map((it) => it.checker);
  const gaps = [page.failover, ...page.why, ...page.gaps, ...(page.verdict === "valid" ? page.work.not_exercised : [])];
  return make("div", { class: "coverage" },
    sentencesView("What was tested", [...page.survived, passed.length > 0 ? `These checks passed: ${passed.join(", ")}.` : null]),
    sentencesView("What was not tested", gaps.filter((it) => !page.headline.includes(it?.slice(1, -1) ?? ""))));
}

/**
 * @param {Page} page
 * @param {ReturnType<typeof import("./replicated-log.mjs").replicatedLogView>} nodes
 * @param {Figure | null} rate The chart that shows an outage.
 * @returns {Figure}
 */
export function evidenceView(page, nodes, rate) {
  const view = make("div", { id: "evidence" });
  const faults = page.timeline?.faults ?? [];
  const charts = [page.propagation ?? [], page.more_charts ?? [], page.has_leak ? page.resources ?? [] : []].flat()
    .map((it, at) => propagationView(it, faults, `chart${at}`));
  /** @type {Figure[]} */
  let figures = [];
  /** @type {ReturnType<typeof anomalyView> | null} */
  let drawing = null;
  const render = () => figures.forEach((it) => it.render());

  shared.on("finding", (/** @type {Finding | undefined} */ finding) => {
    // Without a violation, a level may still have allowed an anomaly.
    const anomaly = page.anomalies[finding ? finding.anomaly ?? -1 : 0];
    drawing = anomaly ? anomalyView(anomaly, page.timeline?.nodes) : null;
    const isOutage = ["max-outage", "recovery", "availability"].includes(finding?.check ?? "");
    figures = [drawing ?? [], isOutage ? rate ?? [] : [], nodes, charts].flat();
    const events = nodes.eventsOf(finding, anomaly);
    const notes = [finding?.is_main ? page.cause_confidence ?? null : null, ...page.notes];
    view.replaceChildren(make("div", {},
      finding?.detail && !anomaly && make("p", { class: "story" }, prose(finding.detail)),
      page.refusal && (!finding || isOutage) && [make("h2", {}, "The most frequent error of the calls that did not get through"), quoteView(page.refusal)],
      finding?.quote_title && make("h2", {}, finding.quote_title),
      !(finding?.invariant && events) && quoteView(finding ? finding.quote : page.quote),
      !finding && coverageView(page),
      page.steps && make("dl", { class: "facts" }, make("dt", {}, "shrunk steps"), make("dd", {}, page.steps)),
      finding?.invariant && events,
      figures.map((it) => it.view),
      !finding?.invariant && events,
      page.shrunk && make("p", {}, make("a", { href: `./${encodeURIComponent(page.shrunk)}/report.html` }, "Open the shrunk run")),
      sentencesView("Notes", [anomaly ? finding?.detail ?? null : null, ...notes])));
    render();
    // A log has its most telling line last, and so has a stack trace of Python.
    const quote = view.querySelector(".quote");
    if (quote && (finding?.quote_title || quote.textContent?.startsWith("Traceback"))) requestAnimationFrame(() => { quote.scrollTop = quote.scrollHeight; });
  });
  shared.on("moment", () => drawing?.showCursor());
  return { view, render };
}
