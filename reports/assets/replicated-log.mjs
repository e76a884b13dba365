// The section on the replicated log: its picture at the cursor, the events to step through, and what they show.

import { logTable } from "./log-table.mjs";
import { shared } from "./selection.mjs";

/**
 * @typedef {import("./log-table.mjs").NodeState} NodeState
 * @typedef {import("./log-table.mjs").Indexes} Indexes
 * @typedef {[line: number, time: number | null, node: string, what: string, indexes: Indexes | null, isNotable: boolean, changed: NodeState[]]} PackedFrame
 * @typedef {ReturnType<typeof unpackFrames>[number]} Frame
 * @typedef {{
 *   is_traced: boolean, term_word: string, events: number, invariants: {name: string, lines: number[]}[],
 *   trail: [line: number | null, sentence: string][], followed: number | null, notes: string[],
 * }} ReplicatedLog
 * @typedef {{name: string, what: string, nodes: string[], from: number, to: number, in_force: boolean}} FaultBand
 */

/** @param {PackedFrame[]} packed */
function unpackFrames(packed) {
  /** @type {Map<string, NodeState>} */
  const states = new Map();
  return packed.map(([line, time, node, what, indexes, isNotable, changed], place) => {
    for (const state of changed) states.set(state.node, state);
    return { place, line, time, node, what, indexes, isNotable, states: [...states.values()] };
  });
}

/**
 * @param {ReplicatedLog} log
 * @param {FaultBand[]} faults
 */
export function replicatedLogView(log, faults) {
  const holder = make("div", {});
  return {
    view: make("section", { class: "replicated-log", "aria-labelledby": "replicated-log" },
      make("h2", { id: "replicated-log" }, "The replicated log"), log.notes.map((it) => make("p", { class: "lead" }, it)), holder),
    /** @param {string} why */
    fail: (why) => holder.replaceChildren(make("p", {}, `The replicated log can't be shown: ${why}.`)),
    /** @type {(packed: PackedFrame[], first: number | null) => void} */
    use: (packed, first) => { if (packed.length > 0) browseFrames(holder, log, unpackFrames(packed), faults, first); },
  };
}

/** @type {(log: ReplicatedLog, shown: number) => string} */
function framesCaption({ is_traced: isTraced, term_word: word, events, followed }, shown) {
  return [
    isTraced
      ? `Each box is a stored entry with its ${word}, or a folded stretch of entries; S is in the snapshot. A box is dashed until the node shows it to be `
        + "committed. A node keeps its last reported state while it is down, and a trace does not show when a leader steps down."
      : "Statuses show only how far each node has come. With a trace, this picture has each entry and vote.",
    followed !== null && "The shaded index is that of the followed write.",
    shown < events && `Of ${counted(events, "event")}, ${whole(shown)} are here, above all elections, restarts and those near a marked one.`,
  ].filter(Boolean).join(" ");
}

/**
 * The events of broken invariants, and the trail of a write.
 * @type {(log: ReplicatedLog, frames: Frame[], go: (frame: Frame) => void) => HTMLElement}
 */
function evidenceView({ invariants, trail }, frames, go) {
  /** @type {(line: number | null, sentence?: string) => HTMLElement} */
  const item = (line, sentence) => {
    const frame = frames.find((it) => it.line === line);
    return make("li", {}, sentence ?? (frame ? `${frame.node} ${frame.what}.` : `Line ${line} of the trace.`), " ",
      frame && make("button", { type: "button", "data-line": line, click: () => go(frame) }, `line ${line}`));
  };
  const [first, ...later] = invariants.map(({ name, lines }) => [
    make("h3", {}, "The events that break ", make("code", {}, name)), make("ol", {}, lines.map((it) => item(it)))]);
  return make("div", { class: "log-evidence" },
    first && make("div", {}, first,
      later.length > 0 && make("details", {}, make("summary", {}, `${counted(later.length, "more invariant")} broke from then on`), later)),
    trail.length > 0 && make("div", {}, make("h3", {}, "What became of the write"), make("ol", {}, trail.map((it) => item(...it)))));
}

/**
 * The list of events, whose filter also says which of them the keys step through.
 * @type {(frames: Frame[], marked: Set<number | null>, go: (frame: Frame) => void) => {views: HTMLElement[], found: () => Frame[], show: (frame: Frame) => void}}
 */
function frameList(frames, marked, go) {
  let [found, current] = [frames, frames[0]];
  const list = longList({
    label: "Events of the replicated log. Arrow keys move, Enter shows the logs after the event.",
    heads: [["from, s", "number"], ["node", "node"], ["event", "line"]],
    fill: (cells, row) => {
      const { line, time, node, what, isNotable } = found[row];
      [time?.toFixed(6) ?? "", node, `${marked.has(line) ? "● " : ""}${what}`].forEach((it, i) => { cells[i].textContent = visible(it); });
      return marked.has(line) ? "of-violation" : isNotable ? "of-message" : "";
    },
    choose: (row) => go(found[row]),
  });
  list.view.classList.add("lines");
  /** @param {Frame} frame */
  const show = (frame) => {
    current = frame;
    list.show(found.filter((it) => it.place < frame.place).length);
  };
  const input = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    found = frames.filter((it) => (kinds.value === "" || it.isNotable || marked.has(it.line))
      && words.every((word) => `${it.node} ${it.what}`.toLowerCase().includes(word)));
    list.setCount(found.length);
    show(current);
  };
  const search = make("input", { type: "search", input });
  const kinds = make("select", { input }, make("option", { value: "" }, "all"), make("option", { value: "notable" }, "elections, restarts and other changes"));
  list.setCount(found.length);
  new ResizeObserver(() => show(current)).observe(list.view);
  const fields = make("div", { class: "fields" }, make("label", {}, "Events with the words", search), make("label", {}, "Kinds of events", kinds));
  return { views: [fields, list.view], found: () => found, show };
}

/** @type {(holder: HTMLElement, log: ReplicatedLog, frames: Frame[], faults: FaultBand[], first: number | null) => void} */
function browseFrames(holder, log, frames, faults, first) {
  const lines = [...log.invariants.map((it) => it.lines), log.trail.map((it) => it[0]).filter((it) => it !== null)];
  const marked = new Set(lines.flat());
  /** @param {number} moment */
  const atMoment = (moment) => frames.filter((it) => it.time === null || it.time < moment).at(-1) ?? frames[0];
  let current = frames.find((it) => it.line === lines[0].at(-1)) ?? atMoment(first ?? Infinity);

  /** @param {Frame} frame */
  const show = (frame) => {
    current = frame;
    const { time, line, node, what } = frame;
    const when = time === null ? "" : `${log.is_traced ? "after" : "At"} ${clock(time)} s`;
    const acting = faults.filter((it) => it.in_force && time !== null && it.from <= time && time <= it.to);
    told.replaceChildren(
      make("p", { class: marked.has(line) && "marked" },
        make("span", { class: "soft" }, [log.is_traced && `Line ${line}`, when].filter(Boolean).join(", "), ": "), `${node} ${what}.`),
      make("p", { class: "small soft" }, acting.length > 0 && `Faults around then: ${acting.map((it) => `${it.name}, ${it.what || it.nodes.join(", ")}`).join("; ")}.`));
    const states = [...frame.states].sort((a, b) => a.node.localeCompare(b.node, "en", { numeric: true }));
    picture.replaceChildren(logTable(states, frame, log.followed, log.term_word));
    const focus = /** @type {HTMLElement | null} */ (picture.querySelector(".touched") ?? picture.querySelector(".followed"));
    picture.scrollLeft = focus ? focus.offsetLeft - picture.clientWidth * 0.65 : picture.scrollWidth;
    for (const button of evidence.querySelectorAll("button")) button.setAttribute("aria-pressed", String(button.dataset.line === String(line)));
    list.show(frame);
  };
  /** @param {Frame | undefined} frame */
  const go = (frame) => {
    if (!frame) return;
    show(frame);
    shared.link({ line: frame.line });
    if (frame.time !== null) shared.setMoment(frame.time, "replicated-log");
  };
  /** @type {(direction: number, skips: boolean) => void} */
  const step = (direction, skips) => go(list.found()
    .filter((it) => Math.sign(it.place - current.place) === direction && (!skips || it.isNotable || marked.has(it.line)))
    .at(direction > 0 ? 0 : -1));
  /** @param {KeyboardEvent} event */
  const keydown = (event) => {
    const direction = ["ArrowLeft", "", "ArrowRight"].indexOf(event.key) - 1;
    if (Math.abs(direction) !== 1 || event.altKey || event.metaKey) return;
    event.preventDefault();
    step(direction, event.shiftKey);
  };
  /** @type {(text: string, direction: number, skips: boolean) => HTMLElement} */
  const button = (text, direction, skips) => make("button", { type: "button", click: () => step(direction, skips) }, text);

  const told = make("div", { class: "log-event", "aria-live": "polite" });
  const picture = make("div", { class: "log-picture", tabindex: 0, role: "group", "aria-label": "The nodes' logs. Left and right step through the events." });
  const [evidence, list] = [evidenceView(log, frames, go), frameList(frames, marked, go)];
  const buttons = make("div", { class: "buttons" },
    button("« Change", -1, true), button("‹ Event", -1, false), button("Event ›", 1, false), button("Change »", 1, true),
    make("span", { class: "small soft" }, "Keys: ← and →; with Shift, to an election, restart or other change."));
  holder.append(make("div", { keydown }, buttons, told, picture, make("p", { class: "small soft" }, framesCaption(log, frames.length)), evidence), ...list.views);
  show(current);

  // Many events have the same time, so a link names the line, too.
  let isLinked = false;
  shared.on("address", (/** @type {URLSearchParams} */ given) => {
    const frame = frames.find((it) => String(it.line) === given.get("line"));
    isLinked = frame !== undefined;
    if (frame) show(frame);
  });
  shared.on("moment", (moment, source) => {
    if (source === "replicated-log" || (source === "address" && isLinked)) return;
    shared.link({ line: "" });
    show(atMoment(moment));
  });
}
