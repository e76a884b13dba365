// Logs, messages, faults and violations as one list, within the shared time range.

import { shared } from "./selection.mjs";
import { trafficView } from "./traffic.mjs";

/**
 * @typedef {[time: number | null, source: number, text: string]} Line The sources are the nodes, and then OTHER_SOURCES.
 * @typedef {{node: string, shown: number, left_out: number, cut: boolean}} NodeLines
 * @typedef {{nodes: NodeLines[], aligned: boolean, by_stamps: boolean, messages: [all: number, shown: number], details: string,
 *   lanes?: string[], states?: import("./traffic.mjs").LaneState[], outage?: number}} Logs
 * @typedef {{from: number, to: number, fate: string, took_us: number | null, is_arrival: boolean, is_foldable: boolean}} Route
 * @typedef {{levels: [line: number, kind: string][], routes: Route[]}} Details
 * @typedef {{time: number | null, until: number, source: string, text: string, lower: string, whole: string, kind: string, route?: Route}} Listed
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
  const list = make("section", { "aria-labelledby": "logs" }, make("h2", { id: "logs", tabindex: -1 }, title), holder);
  const diagram = logs.states && trafficView(logs.lanes ?? [], logs.states, omittedMessages(logs));
  return {
    view: diagram ? make("div", {}, list, diagram.view) : list,
    /** @param {string} why */
    fail: (why) => holder.replaceChildren(make("p", {}, `The logs can't be shown: ${why}. They are in nodes/.`)),
    /** @type {(lines: Line[], first: number | null) => Promise<void>} */
    use: async (lines, first) => {
      if (logs.nodes.length + logs.messages[0] === 0) return;
      holder.replaceChildren(...logBrowser(logs, listedLines(logs, lines, await inflateJson(logs.details)), first ?? logs.outage ?? null, diagram));
    },
  };
}

/** @param {Logs} logs */
function omittedMessages({ messages: [all, shown] }) {
  return shown < all ? `Only ${whole(shown)} of ${whole(all)} messages are here: those nearest to the steps and the first violations, or else the last.` : "";
}

/** @param {Logs} logs */
function logsCaption(logs) {
  const { nodes, aligned, by_stamps: byStamps, messages: [all] } = logs;
  const cut = nodes.filter((it) => it.left_out > 0 || it.cut)
    .map((it) => `${it.node} has ${whole(it.shown)} of ${it.cut ? "over " : ""}${counted(it.shown + it.left_out, "line")}`);
  return [
    !aligned && "Node by node, because the offset between their clocks is unknown.",
    aligned && byStamps && "Lines are timed by their own timestamps, which a fault of the clock makes wrong.",
    aligned && !byStamps && "A line without an exact timestamp has the time at which Partita saw it, which is a little later.",
    cut.length > 0 && `Only lines near the first violation and at the end are here: ${cut.join("; ")}. See nodes/.`,
    all === 0 && nodes.length > 1 && "Messages between servers are listed only for an invalid run in virtual time. `partita shrink` tries to repeat a violation there.",
    all > 0 && "There may have been messages before and after those listed. A message arrives when it reaches the receiver, which may read it later.",
    all > 0 && "A late one is listed again at its arrival. One that was not delivered may still have been under way at the end.",
    omittedMessages(logs),
  ].filter(Boolean).join(" ");
}

/** @type {(logs: Logs, lines: Line[], details: Details) => Listed[]} */
function listedLines(logs, lines, details) {
  const [levels, routes] = [new Map(details.levels), details.routes.values()];
  return lines.map(([time, from, text], at) => {
    const other = OTHER_SOURCES[from - logs.nodes.length];
    const source = other ?? logs.nodes[from].node;
    const route = other === "message" ? routes.next().value : undefined;
    const isPrompt = route?.fate === "prompt";
    const until = (time ?? 0) + (isPrompt ? (route.took_us ?? 0) / 1e6 : 0);
    const kind = route && !isPrompt ? "hindered" : other ?? levels.get(at) ?? "plain";
    return { time, until, source, text, kind, route, lower: text.toLowerCase(), whole: `${source}: ${text}${isPrompt ? `\nIt arrived at ${until.toFixed(6)} s.` : ""}` };
  });
}

/**
 * @param {Logs} logs
 * @param {Listed[]} all
 * @param {number | null} first The time at which the list opens.
 * @param {ReturnType<typeof trafficView>} [diagram]
 */
function logBrowser(logs, all, first, diagram) {
  const nodes = logs.nodes.map((it) => it.node);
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
      const { time } = found[row];
      wholeLine.hidden = false;
      wholeLine.textContent = visible(found[row].whole);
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
  let isDiagramDue = false;
  // Dragging the range asks for many drawings, of which one in each frame is enough.
  const showDiagram = () => {
    if (!diagram || isDiagramDue) return;
    isDiagramDue = true;
    requestAnimationFrame(() => {
      isDiagramDue = false;
      diagram.show(found.filter((it) => it.route || OTHER_SOURCES.includes(it.kind)), shared.state.moment ?? first ?? Infinity);
    });
  };
  const filter = () => {
    const [words, node, kinds] = [fields.q.value.toLowerCase().split(/\s+/), fields.node.value, LINE_FILTERS.get(fields.show.value)];
    const { from, to } = shared.state;
    const hasRange = logs.aligned && !shared.isWhole();
    found = all.filter(({ time, until, source, route, lower, kind }) => {
      const isOfNode = node === "" || source === node || (route && [route.from, route.to].some((it) => logs.lanes?.[it] === node));
      return (!hasRange || (time !== null && until >= from && time <= to)) && words.every((word) => lower.includes(word))
        && (kind === "fault" || kind === "violation" || (isOfNode && (kinds?.includes(kind) ?? true)));
    });
    list.setCount(found.length);
    told.textContent = `${whole(found.length)} of ${counted(all.length, "line")}${hasRange ? `, from ${clock(from)} s to ${clock(to)} s` : ""}`;
    showCursor();
    showDiagram();
  };
  for (const [name, field] of Object.entries(fields)) {
    field.addEventListener("input", () => { shared.link({ [name]: field.value }); filter(); });
    shared.on("address", (/** @type {URLSearchParams} */ given) => { field.value = given.get(name) ?? ""; });
  }
  shared.on("address", filter);
  shared.on("stretch", filter);
  shared.on("moment", (_, source) => {
    if (source !== "logs") showCursor();
    if (source !== "diagram") showDiagram();
  });
  new ResizeObserver(() => list.render()).observe(list.view);
  /** @param {Event} event */
  const submit = (event) => event.preventDefault();
  const form = make("form", { class: "fields", role: "search", "aria-label": "Search the logs", submit },
    make("label", { class: "field-words" }, "Words", fields.q), make("label", {}, "Node", fields.node), make("label", {}, "Show", fields.show), told);
  return [form, list.view, wholeLine, make("p", { class: "small soft" }, logsCaption(logs))];
}
