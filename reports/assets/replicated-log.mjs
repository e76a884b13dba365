// The nodes at the cursor: each one's log from the trace, or else its status. Also the events that a finding rests on.

import { logTable } from "./log-table.mjs";
import { shared } from "./selection.mjs";

/**
 * @typedef {import("./log-table.mjs").NodeState} NodeState
 * @typedef {import("./log-table.mjs").Indexes} Indexes
 * @typedef {import("./banner.mjs").Finding} Finding
 * @typedef {[line: number, time: number | null, node: string, what: string, indexes: Indexes | null, isNotable: boolean, isRead: boolean,
 *   leftOut: number, changed: NodeState[]]} PackedFrame `leftOut` counts the events that are missing before it.
 * @typedef {ReturnType<typeof unpackFrames>[number]} Frame
 * @typedef {{
 *   term_word: string, ballots: string[], invariants: {name: string, lines: number[]}[], frames: string,
 *   trail: [line: number | null, sentence: string][], trail_of: number | null, followed: number | null, notes: string[],
 * }} ReplicatedLog
 */

/**
 * Gives the ballots in a text their short names.
 * @type {(log: ReplicatedLog | undefined, text: string) => string}
 */
function withBallots(log, text) {
  return log?.ballots.length ? text.replace(/\b\d{4,}\b(?<=ballot \d+)/g, (it) => (log.ballots.includes(it) ? `B${log.ballots.indexOf(it) + 1}` : it)) : text;
}

/** @param {Page} page */
export function shortenBallots({ replicated_log: log, findings }) {
  for (const it of findings) it.headline = withBallots(log, it.headline);
  for (const it of log?.trail ?? []) it[1] = withBallots(log, it[1]);
}

/** @param {ReplicatedLog} log @param {PackedFrame[]} packed */
function unpackFrames(log, packed) {
  /** @type {Map<string, NodeState>} */
  const states = new Map();
  return packed.map(([line, time, node, what, indexes, isNotable, isRead, leftOut, changed]) => {
    const before = states.get(node);
    for (const state of changed) states.set(state.node, state);
    return { line, time, node, what: withBallots(log, what), indexes, isNotable, isRead, leftOut, change: before && [before, states.get(node) ?? before], states: [...states.values()] };
  });
}

/**
 * What a node has last said of itself.
 * @type {(line: Timeline, node: string, moment: number) => NodeState & {said: number | null}}
 */
function statusAt({ nodes, progress }, node, moment) {
  const role = nodes.find((it) => it.node === node)?.stretches.findLast((it) => it.from <= moment);
  const points = progress.find((it) => it.node === node)?.points ?? [];
  const at = points.findLastIndex((time, i) => i % 3 === 0 && time <= moment && Math.max(points[i + 1], points[i + 2]) > 0);
  const [said, commit, applied] = [0, 1, 2].map((i) => (at >= 0 && points[at + i] >= 0 ? points[at + i] : null));
  // A system that has only one position gives it as both.
  return { node, role: role?.role ?? null, term: role?.term || null, vote: null, members: null, snapshot: 0, log: null, commit: commit === applied ? null : commit, applied, said };
}

/** @type {(page: Page, frame: Frame | undefined, moment: number, hasLogs: boolean) => NodeState[]} */
function statesAt({ timeline: line, replicated_log: log }, frame, moment, hasLogs) {
  const traced = new Map(frame?.states.map((it) => [it.node, it]));
  // A trace may name the nodes otherwise than Partita does.
  const isSame = [...traced.keys()].every((name) => line?.nodes.some((it) => it.node === name));
  const named = isSame ? line?.nodes.filter((it) => it.stretches.length > 0).map((it) => it.node) ?? [] : [];
  return [...new Set([...traced.keys(), ...named])].sort((a, b) => a.localeCompare(b, "en", { numeric: true })).map((node) => {
    const own = traced.get(node);
    if (!line) return /** @type {NodeState} */ (own);
    const status = statusAt(line, node, moment);
    const faults = line.faults.filter((it) => it.in_force && it.nodes.includes(node) && it.certain <= moment && moment < it.to);
    const stopped = faults.some((it) => it.ends_nodes) ? "down" : faults.some((it) => it.name === "pause") ? "paused" : undefined;
    const isCutOff = line.cut_off.some(([name, from, to]) => name === node && from <= moment && moment < to);
    const trouble = stopped ?? (isCutOff ? "cut off" : status.role === "down" ? "no status" : undefined);
    const hasRole = typeof own?.term === "number" || Boolean(log?.ballots.length);
    const hasPosition = hasLogs || (own?.commit ?? own?.applied ?? null) !== null;
    const { role, term } = (hasRole && own) || status;
    const { commit, applied, said } = hasPosition && own ? own : status;
    return { ...status, ...own, role: stopped === "down" || role === "down" || role === "up" ? null : role, term, commit, applied, said, trouble };
  });
}

/** @type {(log: ReplicatedLog | undefined, frames: Frame[], isFollowed: boolean) => string} */
function framesCaption(log, frames, isFollowed) {
  if (!log || frames.length === 0) return log?.notes.join(" ") ?? "This is what the nodes say in their statuses and logs. With a trace, this picture has each entry and vote.";
  return [
    ...log.notes,
    `A box is a stored entry with its ${log.term_word}, or a stretch of them, and S is in the snapshot. It is dashed until the node shows it to be committed.`,
    frames.at(-1)?.states.some((it) => !it.log) && "A dot stands for a term that the trace does not show.",
    "▲ is the commit index, and △ the applied one. The logs differ at underlined indexes. What the step concerns or has changed is marked.",
    "A trace does not show when a leader steps down.",
    frames.some((frame) => frame.states.some((it) => it.odd)) && "≠ has another command than the others.",
    log.ballots.length > 0 && `Ballots are named in their order: B1 is ${log.ballots[0]}.`,
    isFollowed && "The shaded index is that of the entry that is followed below.",
    frames.some((it) => it.leftOut > 0) && "The page has only a part of the trace, and dotted lines among the steps show where events are left out.",
  ].filter(Boolean).join(" ");
}

/** @param {Page} page */
export function replicatedLogView(page) {
  const { replicated_log: log, timeline } = page;
  /** @type {Frame[]} */
  let frames = [];
  /** @type {Map<number | null, Frame>} */
  let byLine = new Map();
  let [isFollowed, singled, events] = [false, /** @type {number[]} */ ([]), make("div", {})];
  const [title, caption] = [make("h2", {}), make("p", { class: "small soft" })];
  const picture = make("div", { class: "log-picture", tabindex: 0, role: "group", "aria-label": "The nodes and their logs" });
  const view = make("div", { class: "replicated-log" }, title, picture, caption);
  /** @param {Finding | undefined} finding */
  const linesOf = (finding) => log?.invariants.find((it) => it.name === finding?.invariant)?.lines ?? [];

  const render = () => {
    const { line } = shared.state;
    const moment = shared.state.moment ?? shared.state.end;
    const exact = byLine.get(line);
    const at = frames.findLastIndex((it) => it.time === null || it.time < moment || moment >= shared.state.end);
    const frame = exact ?? frames[at];
    const states = statesAt(page, frame, moment, frames.at(-1)?.states.some((it) => it.log) ?? false);
    const isEmpty = frames.length === 0 && !timeline?.progress.length && !timeline?.nodes.some((it) => it.stretches.some(({ role }) => role === "leader"));
    [view.hidden, title.hidden, picture.hidden] = [isEmpty && !log, isEmpty, isEmpty];
    const age = frame && frames[at + 1]?.leftOut > 0 ? `, with their logs as of line ${frame.line} of the trace (the next events are left out)` : "";
    title.textContent = exact ? `The nodes after line ${exact.line} of the trace` : `The nodes at ${clock(moment)} s${age}`;
    const prefix = log?.ballots.length ? "B" : "";
    picture.replaceChildren(logTable(states, exact, { followed: isFollowed ? log?.followed ?? null : null, singled, word: log?.term_word || "term", prefix }));
    const focus = /** @type {HTMLElement | null} */ (picture.querySelector(".touched") ?? picture.querySelector(".followed") ?? picture.querySelector(".differs"));
    picture.scrollLeft = focus ? focus.offsetLeft + focus.offsetWidth - picture.clientWidth * 0.8 : picture.scrollWidth;
    for (const button of events.querySelectorAll("button")) button.setAttribute("aria-pressed", String(button.dataset.line === String(line)));
  };
  shared.on("moment", render);

  /** @type {(line: number | null, sentence?: string) => HTMLElement} */
  const item = (line, sentence) => {
    const frame = byLine.get(line);
    return make("li", {}, sentence ?? (frame ? `${frame.node} ${frame.what}.` : `Line ${line} of the trace.`), " ",
      frame && make("button", { type: "button", "data-line": line, click: () => shared.setMoment(frame.time ?? 0, "evidence", line) }, `line ${line}`));
  };
  return {
    view,
    render,
    frames: () => frames,
    /** @param {string} why */
    fail: (why) => log?.notes.push(`The trace can't be shown: ${why}.`),
    async read() {
      if (!log?.frames) return;
      frames = unpackFrames(log, await inflateJson(log.frames));
      byLine = new Map(frames.map((it) => [it.line, it]));
      // A status counts ballots in its own way, and each is to have one name.
      for (const { node, stretches } of log.ballots.length > 0 ? timeline?.nodes ?? [] : []) {
        for (const stretch of stretches.filter((it) => it.term)) {
          const term = frames.findLast((it) => (it.time ?? 0) < (stretch.from + stretch.to) / 2)?.states.find((it) => it.node === node)?.term;
          stretch.label = term ? `ballot B${term}` : "";
        }
      }
    },
    /** @type {(finding: Finding | undefined) => Frame | undefined} The step that has broken an invariant. */
    eventOf: (finding) => byLine.get(linesOf(finding).at(-1) ?? null),

    /**
     * The events that break an invariant, or what became of the write that an anomaly has missed.
     * @type {(finding: Finding | undefined, anomaly: Anomaly | undefined) => HTMLElement | false}
     */
    eventsOf(finding, anomaly) {
      const lines = linesOf(finding);
      isFollowed = anomaly?.operations.some((it) => it.part === "culprit" && it.id === log?.trail_of) ?? false;
      singled = lines.flatMap((it) => byLine.get(it)?.indexes ?? []);
      caption.textContent = visible(framesCaption(log, frames, isFollowed && log?.followed !== null));
      events = make("div", { class: "log-evidence" },
        make("h2", {}, isFollowed ? "What became of the write" : "The events that show it"),
        make("ol", {}, isFollowed ? log?.trail.map((it) => item(...it)) : lines.map((it) => item(it))));
      return (isFollowed || lines.length > 0) && events;
    },
  };
}
