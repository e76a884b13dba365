// Logs, messages, faults and violations as one list, within the shared time range.

import { shared } from "./selection.mjs";

/**
 * @typedef {[time: number | null, source: number, text: string]} Line The sources are the nodes, and then OTHER_SOURCES.
 * @typedef {{node: string, shown: number, left_out: number, cut: boolean}} NodeLines
 * @typedef {{nodes: NodeLines[], aligned: boolean, by_stamps: boolean, messages: [all: number, shown: number]}} Logs
 */

const OTHER_SOURCES = ["fault", "violation", "message"];
/** What can be chosen, and the kinds of lines that it leaves. Faults and violations always stay. */
const LINE_FILTERS = new Map([
  ["logs", ["plain", "warned", "erred"]],
  ["warnings and errors", ["warned", "erred"]],
  ["errors", ["erred"]],
  ["messages", ["message", "hindered"]],
  ["lost or late messages", ["hindered"]],
]);

/** @param {Logs} logs */
export function logsView(logs) {
  const holder = make("div", {}, make("p", { class: "soft" }, logs.nodes.length > 0 ? "Reading the logs …" : "No node left a log."));
  const title = logs.messages[0] > 0 ? "Logs and messages" : "Node logs";
  return {
    view: make("section", { "aria-labelledby": "logs" }, make("h2", { id: "logs", tabindex: -1 }, title), holder),
    /** @param {string} why */
    fail: (why) => holder.replaceChildren(make("p", {}, `The logs can't be shown: ${why}. They are in nodes/.`)),
    /** @type {(lines: Line[], first: number | null) => void} */
    use: (lines, first) => { if (logs.nodes.length > 0) holder.replaceChildren(...logBrowser(logs, lines, first)); },
  };
}

/** @param {Logs} logs */
function logsCaption({ nodes, aligned, by_stamps: byStamps, messages: [all, shown] }) {
  const cut = nodes.filter((it) => it.left_out > 0 || it.cut)
    .map((it) => `${it.node} has ${whole(it.shown)} of ${it.cut ? "over " : ""}${counted(it.shown + it.left_out, "line")}`);
  return [
    !aligned && "Node by node, because the offset between their clocks is unknown.",
    aligned && byStamps && "Lines are timed by their own timestamps, which a fault of the clock makes wrong.",
    aligned && !byStamps && "A line without an exact timestamp has the time at which Partita saw it, which is a little later.",
    cut.length > 0 && `Only lines near the first violation and at the end are here: ${cut.join("; ")}. See nodes/.`,
    all === 0 && nodes.length > 1 && "Messages between servers are listed only for an invalid run in virtual time. `partita shrink` tries to repeat a violation there.",
    all > 0 && "There may have been messages before and after those listed. Repeated heartbeats are folded.",
    shown < all && `Only ${whole(shown)} of ${whole(all)} messages are here: those near the first violation and at the end.`,
  ].filter(Boolean).join(" ");
}

/** @type {(line: Line, nodes: number) => string} */
function kindOfLine([, source, text], nodes) {
  const other = OTHER_SOURCES[source - nodes];
  if (other === "message") return /^[^:]* \((lost|late)/.test(text) ? "hindered" : other;
  // The first word of a level decides: an `info` line may well mention an error.
  const level = /\b(trace|debug|info|warn(?:ing)?|error|fatal|panic(?:ked)?)\b|^[IWEF](?=\d{4} | \|)/i.exec(text.slice(0, 120))?.[0] ?? "";
  return other ?? (/^w/i.test(level) ? "warned" : /^[efp]/i.test(level) ? "erred" : "plain");
}

/**
 * @param {Logs} logs
 * @param {Line[]} lines
 * @param {number | null} first The time at which the list opens.
 */
function logBrowser(logs, lines, first) {
  const nodes = logs.nodes.map((it) => it.node);
  const all = lines.map((line) => ({
    time: line[0], source: [...nodes, ...OTHER_SOURCES][line[1]], text: line[2], lower: line[2].toLowerCase(), kind: kindOfLine(line, nodes.length),
  }));
  let found = all;
  const told = make("span", { class: "small soft", "aria-live": "polite" });
  const wholeLine = make("pre", { class: "log whole", hidden: "", tabindex: 0 });
  const list = longList({
    label: "Log lines. Arrow keys move, Enter shows the whole line and moves the cursor there.",
    heads: [["time, s", "number"], ["source", "node"], ["line", "line"]],
    fill: (cells, row) => {
      const { time, source, text, kind } = found[row];
      [time?.toFixed(6) ?? "", source, text].forEach((it, i) => { cells[i].textContent = visible(it); });
      return `of-${kind}`;
    },
    choose: (row) => {
      const { time, source, text } = found[row];
      wholeLine.hidden = false;
      wholeLine.textContent = visible(`${source}: ${text}`);
      if (time !== null && time >= 0) shared.setMoment(time, "logs");
    },
  });
  list.view.classList.add("lines");

  /** @param {string[]} names */
  const choice = (names) => make("select", {}, make("option", { value: "" }, "all"), names.map((it) => make("option", { value: it }, it)));
  const fields = {
    q: make("input", { type: "search" }),
    node: choice(nodes),
    show: choice([...LINE_FILTERS.keys()].filter((it) => logs.messages[0] > 0 || !it.endsWith("messages"))),
  };
  const showCursor = () => {
    const moment = shared.state.moment ?? first;
    const row = moment === null ? 0 : found.findIndex((it) => it.time !== null && it.time >= moment);
    list.show(row < 0 ? found.length - 1 : row);
  };
  const filter = () => {
    const [words, node, kinds] = [fields.q.value.toLowerCase().split(/\s+/), fields.node.value, LINE_FILTERS.get(fields.show.value)];
    const { from, to } = shared.state;
    const hasRange = logs.aligned && !shared.isWhole();
    found = all.filter(({ time, source, text, lower, kind }) => {
      const isOfNode = node === "" || source === node || (source === "message" && text.split(/[ :]/, 3).includes(node));
      return (!hasRange || (time !== null && time >= from && time <= to)) && words.every((word) => lower.includes(word))
        && (kind === "fault" || kind === "violation" || (isOfNode && (kinds?.includes(kind) ?? true)));
    });
    list.setCount(found.length);
    told.textContent = `${whole(found.length)} of ${counted(all.length, "line")}${hasRange ? `, from ${clock(from)} s to ${clock(to)} s` : ""}`;
    showCursor();
  };
  for (const [name, field] of Object.entries(fields)) {
    field.addEventListener("input", () => { shared.link({ [name]: field.value }); filter(); });
    shared.on("address", (/** @type {URLSearchParams} */ given) => { field.value = given.get(name) ?? ""; });
  }
  shared.on("address", filter);
  shared.on("stretch", filter);
  shared.on("moment", (_, source) => { if (source !== "logs") showCursor(); });
  new ResizeObserver(() => list.render()).observe(list.view);
  /** @param {Event} event */
  const submit = (event) => event.preventDefault();
  const form = make("form", { class: "fields", role: "search", "aria-label": "Search the logs", submit },
    make("label", { class: "field-words" }, "Words", fields.q), make("label", {}, "Node", fields.node), make("label", {}, "Show", fields.show), told);
  return [form, list.view, wholeLine, make("p", { class: "small soft" }, logsCaption(logs))];
}
