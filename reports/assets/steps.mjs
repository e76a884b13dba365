// The steps of the run as one list: faults, events of the trace, messages, log lines and violations. The arrow keys go through it.

import { shared } from "./selection.mjs";

/**
 * @typedef {import("./banner.mjs").Finding} Finding
 * @typedef {import("./replicated-log.mjs").Frame} Frame
 * @typedef {[time: number | null, source: number, text: string]} Line The sources are the nodes, and then OTHER_SOURCES.
 * @typedef {{node: string, shown: number, left_out: number, cut: boolean}} NodeLines
 * @typedef {{nodes: NodeLines[], aligned: boolean, by_stamps: boolean, messages: [all: number, shown: number], details: string,
 *   lanes?: string[], states?: import("./traffic.mjs").LaneState[]}} Logs
 * @typedef {{from: number, to: number, fate: string, took_us: number | null, is_arrival: boolean, is_foldable: boolean}} Route
 * @typedef {{levels: [line: number, kind: string][], routes: Route[]}} Details
 * @typedef {{time: number | null, source: string, text: string, kind: string, route?: Route, line?: number, leftOut?: number, finding?: Finding}} Step
 *   `line` is that of the trace, `leftOut` counts the events that are missing before it, and `finding` is the violation that it stands for.
 */

const OTHER_SOURCES = ["fault", "gap", "message", "stall"];
/** The kinds of steps that are about no single node. */
const OF_ALL_NODES = [...OTHER_SOURCES, "violation"];
const MAIN_KINDS = ["fault", "violation", "operation", "notable", "marked"];
const MAIN = "main steps";
/** What can be chosen, and the kinds of steps that it leaves. Faults and violations always stay. */
const STEP_FILTERS = new Map([
  [MAIN, MAIN_KINDS],
  ["all", [...MAIN_KINDS, "event", "gap", "stall", "plain", "warned", "erred", "message", "hindered"]],
  ["events", ["event", "notable", "marked"]],
  ["logs", ["plain", "warned", "erred", "gap"]],
  ["warnings and errors", ["warned", "erred"]],
  ["errors", ["erred"]],
  ["messages", ["message", "hindered"]],
  ["lost or late messages", ["hindered"]],
]);

/** @param {Logs} logs */
function logsCaption({ nodes, aligned, by_stamps: byStamps, messages: [all] }) {
  const cut = nodes.filter((it) => it.left_out > 0 || it.cut)
    .map((it) => `${it.node} has ${whole(it.shown)} of ${it.cut ? "over " : ""}${counted(it.shown + it.left_out, "line")}`);
  return [
    "A dotted line stands for events of the trace that the page leaves out.",
    "An event of the trace came at its time or a little later, so it can stand above a message that caused it.",
    !aligned && "Logs are listed node by node, because the offset between their clocks is unknown.",
    aligned && byStamps && "Log lines are timed by their own timestamps, which a fault of the clock makes wrong.",
    aligned && !byStamps && "A log line without an exact timestamp has the time at which Partita saw it, which is a little later.",
    cut.length > 0 && `Only log lines near the first violation and at the end are here: ${cut.join("; ")}. See nodes/.`,
    all === 0 && nodes.length > 1 && "Messages between servers are listed only for an invalid run in virtual time.",
    all > 0 && "A message arrives when it reaches the receiver, which may read it later. A late one is listed again at its arrival.",
  ].filter(Boolean).join(" ");
}

/** @type {(logs: Logs, lines: Line[], details: Details) => Step[]} */
function loggedSteps(logs, lines, details) {
  const [levels, routes] = [new Map(details.levels), details.routes.values()];
  return lines.map(([time, from, text], at) => {
    const other = OTHER_SOURCES[from - logs.nodes.length];
    const route = other === "message" ? routes.next().value : undefined;
    return { time, text, route, source: other === "gap" ? "logs" : other ?? logs.nodes[from].node, kind: route && route.fate !== "prompt" ? "hindered" : other ?? levels.get(at) ?? "plain" };
  });
}

/**
 * What the statuses show of each node. A trace tells better who leads.
 * @type {(line: Timeline | null, isTraced: boolean) => Step[]}
 */
function statusSteps(line, isTraced) {
  return (line?.nodes ?? []).flatMap(({ node, stretches }) => stretches.flatMap(({ role, term, from }, at) => {
    const wasDown = stretches[at - 1]?.role === "down";
    const said = `says that it is ${role}${term ? ` in term ${term}` : ""}`;
    const text = role === "down" ? "gives no status" : wasDown && (isTraced || role === "up") ? "gives its status again" : !isTraced && role !== "up" && said;
    const isMain = wasDown || ["down", "leader"].includes(role) || stretches[at - 1]?.role === "leader";
    return text ? [{ time: from, source: node, text, kind: isMain ? "notable" : "event" }] : [];
  }));
}

/** @type {(finding: Finding, anomaly: Anomaly | undefined) => Step} */
function violationStep(finding, anomaly) {
  const wrong = anomaly?.operations.filter((it) => it.part === "culprit") ?? [];
  const answers = wrong.map((it) => `${processName(it.process)} was answered${it.node ? ` by ${it.node}` : ""}: ${it.label}`);
  return { time: finding.moment, source: "violation", kind: "violation", finding, text: anomaly && answers.length > 0 ? `${anomaly.name}: ${answers.join("; ")}` : finding.title };
}

/**
 * The steps that depend on the chosen finding.
 * @type {(page: Page, frames: Frame[], finding: Finding | undefined) => Step[]}
 */
function stepsOf({ findings, anomalies, replicated_log: log }, frames, finding) {
  const anomaly = anomalies[finding?.anomaly ?? -1];
  const wrong = anomaly?.operations.findLast((it) => it.part === "culprit");
  const isFollowed = wrong !== undefined && wrong.id === log?.trail_of;
  const marked = new Set(isFollowed ? log?.trail.map((it) => it[0]) : log?.invariants.find((it) => it.name === finding?.invariant)?.lines);
  const broken = new Map(log?.invariants.map((it) => [it.lines.at(-1), it.name]));
  /** @param {Frame} frame The trace does not say which of a node's reads is whose, so these are all that it worked on meanwhile. */
  const isDuringWrongAnswer = ({ isRead, node, time }) => isRead && node === wrong?.node && time !== null && time >= wrong.time[0] && time < (wrong.time[1] ?? 0);
  const events = frames.map((frame) => {
    const { time, node, what, line, isNotable, leftOut } = frame;
    const kind = broken.has(line) ? "violation" : marked.has(line) || isDuringWrongAnswer(frame) ? "marked" : isNotable ? "notable" : "event";
    return { time, line, source: node, kind, leftOut, text: broken.has(line) ? `breaks ${broken.get(line)}: ${what}` : what };
  });
  // Of several transactions that contradict each other, each has ended at a time of its own.
  const operations = (anomaly?.timed ? anomaly.operations : []).filter((it) => it.part !== "context" && (it !== wrong || it.time[1] !== finding?.moment))
    .map((it) => ({ time: it.time[1] ?? it.time[0], source: it.node ?? "", text: `${processName(it.process)}: ${it.label}`, kind: "operation" }));
  const violations = findings.filter((it) => it.moment !== null && ![...broken.values()].includes(it.invariant ?? ""))
    .map((it) => violationStep(it, anomalies[it.anomaly ?? -1]));
  return [...operations, ...violations, ...events];
}

/**
 * @param {Page} page
 * @param {ReturnType<typeof import("./traffic.mjs").trafficView> | undefined} diagram It draws the messages that the search leaves.
 */
export function stepsView(page, diagram) {
  const { logs } = page;
  let [fixed, all] = /** @type {Step[][]} */ ([[], []]);
  /** @type {Frame[]} */
  let frames = [];
  /** Positions in `all`: those that the filter leaves, and that of the cursor. */
  let [found, current] = [/** @type {number[]} */ ([]), -1];
  /** @type {number[]} For each row, how many events of the trace the page lacks between it and the row above. */
  let leftOut = [];
  let [usual, isChosen] = [MAIN, false];
  /** @type {Finding | undefined} */
  let chosen;

  const count = make("span", { class: "small soft", "aria-live": "polite" }, "Reading …");
  const detail = make("p", { class: "step-detail small", tabindex: 0, "aria-live": "polite" });
  const showCurrent = () => {
    const [row, step] = [found.findLastIndex((it) => it <= current), all[current]];
    list.show(row);
    const arrival = step?.route?.fate === "prompt" ? `\nIt arrived ${step.route.took_us ?? 0} µs later.` : "";
    const shown = found[row] === current ? step : all[found[Math.max(row, 0)]];
    const gap = leftOut[row] > 0 ? `\nDotted line: the page leaves out ${counted(leftOut[row], "event")} of the trace before this step.` : "";
    detail.textContent = shown ? visible(`${shown.source}: ${shown.text}${shown === step ? arrival : ""}${gap}`) : "";
  };
  /** @param {number | undefined} at */
  const go = (at) => {
    if (at === undefined) return;
    current = at;
    const { time, line } = all[at];
    if (time !== null || line) shared.setMoment(Math.max(time ?? 0, 0), "steps", line);
    // Several steps may have one time, and some have none.
    if (!line) shared.link({ step: at });
    showCurrent();
  };
  const list = longList({
    label: "Steps. The arrow keys move the cursor.",
    heads: [["time, s", "number"], ["source", "node"], ["step", "line"]],
    follows: true,
    fill: (cells, row) => {
      const { time, source, text, kind, line } = all[found[row]];
      [time === null ? (line ? "start" : "") : `${line ? "≥" : ""}${clock(time)}`, source, text].forEach((it, i) => { cells[i].textContent = visible(it); });
      return `of-${kind} ${leftOut[row] > 0 ? "after-gap" : ""}`;
    },
    choose: (row) => go(found[row]),
  });
  list.view.classList.add("lines");

  /** @type {(label: string, names: string[][]) => HTMLSelectElement} */
  const choice = (label, names) => make("select", { "aria-label": label }, names.map(([value, name]) => make("option", { value }, name ?? value)));
  const fields = {
    show: choice("Show", [...STEP_FILTERS.keys()].filter((it) => logs.messages[0] > 0 || !it.endsWith("messages")).map((it) => [it])),
    node: choice("Node", [["", "all nodes"], ...logs.nodes.map((it) => [it.node])]),
    q: make("input", { type: "search", placeholder: "search for words", "aria-label": "Words" }),
  };
  const filter = () => {
    const [words, node] = [fields.q.value.toLowerCase().split(/\s+/).filter(Boolean), fields.node.value];
    // Whoever searches means everything.
    if (!isChosen) fields.show.value = words.length > 0 ? "all" : usual;
    const kinds = STEP_FILTERS.get(fields.show.value);
    /** @param {Step} step */
    const isSought = ({ source, route, text, kind }) => words.every((word) => `${source} ${text}`.toLowerCase().includes(word))
      && (OF_ALL_NODES.includes(kind) && !route || node === "" || source === node || [route?.from, route?.to].some((it) => logs.lanes?.[it ?? -1] === node));
    found = all.flatMap((it, at) => ((kinds?.includes(it.kind) || ["fault", "violation"].includes(it.kind)) && isSought(it) ? [at] : []));
    // Only a list of all events could be taken for complete.
    leftOut = kinds?.includes("event") ? found.map((at, row) => all.slice((found[row - 1] ?? -1) + 1, at + 1).reduce((sum, it) => sum + (it.leftOut ?? 0), 0)) : [];
    list.setCount(found.length);
    count.textContent = `${whole(found.length)} of ${whole(all.length)}`;
    diagram?.use(all.filter((it) => !it.line && it.kind !== "gap" && (it.route || OF_ALL_NODES.includes(it.kind)) && isSought(it)));
    showCurrent();
  };
  for (const [name, field] of Object.entries(fields)) {
    field.addEventListener("input", () => { isChosen ||= name === "show"; shared.link({ [name]: field.value }); filter(); });
    shared.on("address", (/** @type {URLSearchParams} */ given) => { field.value = given.get(name) ?? ""; });
  }
  const linkedStep = () => (/^\d+$/.test(shared.linked("step")) && Number(shared.linked("step")) < all.length ? Number(shared.linked("step")) : null);
  shared.on("address", (given) => {
    isChosen = STEP_FILTERS.has(given.get("show"));
    current = linkedStep() ?? current;
    filter();
  });
  shared.on("finding", (/** @type {Finding | undefined} */ finding) => {
    // The sort keeps the order of the trace. Its events follow the line of the clock whose time they have.
    all = [...fixed, ...stepsOf(page, frames, finding)].sort((a, b) => (a.time ?? -1e9) - (b.time ?? -1e9));
    chosen = finding;
    // What a node has logged is the best evidence for its crash.
    const isOfLogs = finding ? finding.quote && !finding.invariant : page.verdict === "harness-failure";
    usual = isOfLogs || !all.some((it) => it.kind !== "violation" && MAIN_KINDS.includes(it.kind)) ? "all" : MAIN;
    filter();
  });
  shared.on("moment", (moment, source) => {
    if (source === "steps") return;
    const { line } = shared.state;
    current = all.findLastIndex((it) => (line ? it.line === line : (it.time ?? -1) < moment || (it.time === moment && !it.line)));
    // One answer can be several violations.
    const own = source === "finding" && chosen ? all.findIndex((it) => it.finding === chosen) : -1;
    if (own >= 0) current = own;
    if (source === "address") current = linkedStep() ?? current;
    showCurrent();
  });

  /** @type {(direction: number, skips: boolean) => void} */
  const step = (direction, skips) => {
    /** @param {number} at */
    const isNext = (at) => Math.sign(at - current) === direction && all[at].kind !== "gap" && (!skips || MAIN_KINDS.includes(all[at].kind));
    go(direction > 0 ? found.find(isNext) : found.findLast(isNext));
  };
  document.addEventListener("keydown", (event) => {
    const [direction, target] = [["ArrowLeft", "", "ArrowRight"].indexOf(event.key) - 1, /** @type {HTMLElement} */ (event.target)];
    // A text field and a text that is too wide need these keys themselves. A menu has the keys up and down.
    const isTaken = target.matches("input") || (target.matches("pre, code, .scroll, .messages") && target.scrollWidth > target.clientWidth);
    if (Math.abs(direction) !== 1 || event.altKey || event.metaKey || isTaken) return;
    event.preventDefault();
    step(direction, event.shiftKey);
  });
  new ResizeObserver(showCurrent).observe(list.view);

  /** @type {(text: string, name: string, direction: number) => HTMLElement} */
  const button = (text, name, direction) => make("button", { type: "button", "aria-label": name, title: `${name}; also the key ${text}`, click: () => step(direction, false) }, text);
  /** @param {Event} event */
  const submit = (event) => event.preventDefault();
  return {
    view: make("section", { id: "steps", "aria-labelledby": "steps-title" },
      make("form", { role: "search", "aria-label": "Search the steps", submit },
        make("h2", { id: "steps-title" }, "Steps"), button("←", "Previous step", -1), button("→", "Next step", 1), Object.values(fields), count),
      list.view, detail,
      make("details", { class: "small soft" }, make("summary", {}, "About the times and the dotted lines"), logsCaption(logs))),
    /** @param {string} why */
    fail: (why) => list.view.replaceWith(make("p", {}, `The steps can't be shown: ${why}. The logs are in nodes/.`)),
    /** @type {(lines: Line[], details: Details, traced: Frame[]) => void} */
    use(lines, details, traced) {
      [fixed, frames] = [[...loggedSteps(logs, lines, details), ...statusSteps(page.timeline, traced.some((it) => it.states.some(({ role }) => role)))], traced];
    },
  };
}
