// One anomaly: its story, its drawing, and the attempts at an order, step by step.

const ZOOM_MAX = 8;
/** So many steps are listed at a time, so that the one at which an attempt is stuck is in sight. */
const STEPS_LISTED = 8;

function anomalyView(anomaly, strips) {
  if (anomaly.sessions) return { view: sessionsView(anomaly.story, anomaly.sessions), render: () => {}, showCursor: () => {} };
  const state = { attempt: 0, step: Infinity, folded: true, zoom: 1 };
  let groups = new Map();
  const partial = () => anomaly.partials[state.attempt];
  /** The steps, plus a last one that shows why no step can follow. */
  const lastStep = () => partial().steps.length + (partial().stuck.length > 0 ? 1 : 0);
  const step = () => clamp(state.step, partial().steps.length > 0 ? 1 : lastStep(), lastStep());
  const box = make("div", {
    class: "box", id: "anomaly-box", tabindex: 0, role: "group",
    "aria-label": "Drawing of the anomaly. Plus and minus zoom, and 0 shows all.",
  });
  const attempt = make("div", { class: "attempt" });
  const attempts = make("details", { toggle: () => render() }, make("summary", {}, "Attempts to order the operations"), attempt);
  let placeCursor = () => {};
  const tools = make("div", { class: "buttons tools", role: "group", "aria-label": "The drawing" });
  const told = make("div", { class: "chosen-operation small", "aria-live": "polite" });
  const find = (id) => anomaly.operations.find((candidate) => candidate.id === id);
  const light = (id, on) => { const group = groups.get(id); if (group) group.classList.toggle("lit", on); };
  const label = (id) => {
    const operation = find(id);
    return operation ? [make("b", {}, operation.label), ` of ${processName(operation.process)}`] : [`operation ${id}`];
  };
  const brief = (id) => { const operation = find(id); return operation ? operation.short : `operation ${id}`; };

  /** Opens the list of operations at one of them. With a key, the list has only that key's. */
  const showInList = (operation, key) => {
    shared.leaveView();
    goTo(document.getElementById("history"));
    if (key !== null) shared.searchKey(key);
    if (operation) shared.setOperation(operation.id, "anomaly");
  };
  /** Why one operation must come before another. */
  const reason = ({ before, after, kind, why }) => {
    const [first, second] = [find(before), find(after)];
    if (kind !== "real-time" || !(first?.at[1] < second?.at[0]) || first.at[1] === null) return [label(before), " must come before ", label(after), `: ${why}`];
    const at = (operation, end) => (anomaly.timed ? `${clock(operation.time[end])} s` : `event ${operation.at[end]}`);
    return [label(before), ` ended at ${at(first, 1)}, before `, label(after), ` began at ${at(second, 0)}.`];
  };
  const choose = (operation) => {
    const moment = operation.time[1] ?? operation.time[0];
    if (anomaly.timed) shared.setMoment(moment, "anomaly");
    groups.forEach((group, id) => group.classList.toggle("chosen", id === operation.id));
    told.replaceChildren(make("span", {}, describe(operation, anomaly.timed)), " ",
      make("button", { type: "button", click: () => showInList(operation, null) }, "Show in the list"));
  };
  const item = (id, sign, then, place) => make("li", {
    class: `${place > partial().steps.length ? "stuck" : ""} ${place > step() ? "later" : ""}`,
    "aria-current": place === step() ? "step" : null,
    mouseenter: () => light(id, true), mouseleave: () => light(id, false),
  }, make("button", { type: "button", class: "step", "aria-label": `Step ${sign}`, click: () => go(place) }, sign), label(id), make("span", { class: "then" }, then));
  const go = (place) => { state.step = place; render(); };
  const move = (name, by, text) => make("button", {
    type: "button", "data-move": name, click: () => go(step() + by), disabled: by < 0 ? step() <= 1 && "" : step() >= lastStep() && "",
  }, text);

  const showAttempt = () => {
    if (!partial()) return;
    const { steps, stuck, skipped } = partial();
    const first = Math.max(0, Math.min(step(), steps.length) - STEPS_LISTED);
    const after = Math.max(0, steps.length - first - STEPS_LISTED);
    const focused = attempt.contains(document.activeElement) ? document.activeElement : null;
    const name = focused && (focused.dataset.move || focused.textContent);
    const buttons = anomaly.partials.map((_, i) => make("button", {
      type: "button", "aria-pressed": String(i === state.attempt), click: () => { state.attempt = i; state.step = Infinity; render(); },
    }, `Attempt ${i + 1}`));
    attempt.replaceChildren(...fragments([
      anomaly.partials.length > 1 && make("div", { class: "buttons", role: "group", "aria-label": "Attempts" }, buttons),
      lastStep() > 1 && make("div", { class: "buttons steps", role: "group", "aria-label": "Steps" },
        move("back", -1, "‹ Back"), move("next", 1, "Next ›")),
      make("ol", { class: `digits-${String(skipped + steps.length).length}` },
        skipped + first > 0 && make("li", { class: "soft" }, `${counted(skipped + first, "step")} before these`),
        steps.map((one, i) => item(one.operation, String(skipped + i + 1), `then: ${one.state}`, i + 1)).slice(first, first + STEPS_LISTED),
        after > 0 && make("li", { class: "soft" }, counted(after, "more step")),
        stuck.map((one) => item(one.operation, "✗", `stuck: ${one.why}`, steps.length + 1))),
    ]));
    if (name) {
      const again = [...attempt.querySelectorAll("button")].find((button) => (button.dataset.move || button.textContent) === name && !button.disabled);
      (again || attempt.querySelector("button:not([disabled])")).focus();
    }
  };
  const showTools = () => {
    const main = new Set(anomaly.operations.filter((operation) => operation.part !== "context").map((operation) => operation.process));
    const others = anomaly.lanes.length - main.size;
    const focused = tools.contains(document.activeElement) ? document.activeElement.textContent : null;
    const zoomTo = (zoom) => { state.zoom = clamp(zoom, 1, ZOOM_MAX); render(); };
    tools.replaceChildren(...fragments([
      make("button", { type: "button", "aria-label": "Zoom in", click: () => zoomTo(state.zoom * 1.5) }, "+"),
      make("button", { type: "button", "aria-label": "Zoom out", click: () => zoomTo(state.zoom / 1.5) }, "−"),
      others > 0 && make("button", { type: "button", "aria-expanded": String(!state.folded), click: () => { state.folded = !state.folded; render(); } },
        state.folded ? `Show ${counted(others, "other client")}` : "Hide other clients"),
      anomaly.key !== null && make("button", { type: "button", click: () => showInList(anomaly.operations.findLast((it) => it.part === "culprit"), anomaly.key) }, "All operations on this key"),
    ]));
    if (focused) ([...tools.children].find((button) => button.textContent === focused) || tools.lastChild).focus();
  };
  const render = () => {
    const figure = anomalyFigure(anomaly, {
      width: Math.max(box.clientWidth, 340) * state.zoom, partial: attempts.open && partial(), folded: state.folded, strips, upTo: partial() ? step() : 0, choose,
    });
    if (figure instanceof Node) { box.replaceChildren(figure); return; }
    ({ groups, placeCursor } = figure);
    placeCursor();
    const focused = box.contains(document.activeElement) ? document.activeElement.dataset.operation : undefined;
    box.replaceChildren(figure.svg);
    if (focused !== undefined && groups.has(Number(focused))) groups.get(Number(focused)).focus({ preventScroll: true });
    // Where the drawing is wider than its box, the contradiction must be in sight all the same.
    box.scrollLeft = Math.max(0, figure.culprit + 40 - box.clientWidth);
    showTools();
    showAttempt();
  };
  const zoomBy = (factor) => { state.zoom = clamp(state.zoom * factor, 1, ZOOM_MAX); render(); };
  box.addEventListener("keydown", (event) => {
    const factor = { "+": 1.5, "=": 1.5, "-": 1 / 1.5, 0: 1e-9 }[event.key];
    if (factor && !event.ctrlKey && !event.metaKey) { zoomBy(factor); event.preventDefault(); }
  });
  box.addEventListener("wheel", (event) => {
    if (event.ctrlKey) { zoomBy(event.deltaY < 0 ? 1.25 : 0.8); event.preventDefault(); }
  }, { passive: false });
  dragToScroll(box);
  const view = make("div", { class: "anomaly" },
    anomaly.allowed_by && make("p", { class: "story strong" }, `The level ${anomaly.allowed_by}, which was asked for, allows this. Stronger levels forbid it.`),
    anomaly.allowed_by && anomaly.gloss && make("p", { class: "story strong" }, anomaly.gloss),
    anomaly.story && make("p", { class: "story" }, anomaly.story),
    anomaly.evidence.length > 0 && make("p", { class: "story evidence-of" }, anomaly.evidence.join(" ")),
    anomaly.revisions && revisionsView(anomaly.revisions),
    box, told,
    make("ol", { class: "reasons" }, anomaly.edges.map((edge, i) => make("li", {},
      make("span", { class: "letter" }, letter(i)), anomaly.seen ? reasonView(edge) : make("span", {}, reason(edge))))),
    anomaly.ledger && ledgerView(anomaly.ledger),
    anomaly.seen && seenView(anomaly.seen, anomaly.timed),
    make("div", { class: "beneath" }, tools, make("p", { class: "soft small" }, caption(anomaly, strips))),
    anomaly.partials.length > 0 && attempts,
    // The arrows of the drawing tell a cycle of two.
    anomaly.cycle.length > 2 && make("details", {}, make("summary", {}, "Why no order is possible"), cycleView(anomaly.cycle, label, brief)));
  return { view, render, showCursor: () => placeCursor() };
}

/** A drawing that is wider than its box follows the pointer. */
function dragToScroll(box) {
  let held = null;
  box.addEventListener("pointerdown", (event) => {
    if (event.pointerType === "mouse" && event.button === 0) held = { x: event.clientX, left: box.scrollLeft };
  });
  box.addEventListener("pointermove", (event) => { if (held) box.scrollLeft = held.left - (event.clientX - held.x); });
  for (const end of ["pointerup", "pointerleave"]) box.addEventListener(end, () => { held = null; });
}

const ANSWERS = { yes: ["✓", "holds"], no: ["✗", "violated"], unknown: ["?", "unknown"] };

/** The severity: its sizes in sentences, and a chip for each guarantee. */
function severityView(severity, key) {
  const told = (level) => {
    const [, answer] = ANSWERS[level.answer];
    return `${level.meaning} ${level.name}: ${answer}${level.why ? `: ${level.why}` : ""}.`;
  };
  const broken = make("li", { class: "level no" }, "✗ linearizable");
  const chips = severity.levels.map((level) => make("li", { class: `level ${level.answer}`, title: told(level) },
    `${ANSWERS[level.answer][0]} ${level.name}`));
  return make("div", { class: "severity" },
    make("ul", { class: "sizes" }, severity.sizes.map((size) => make("li", {}, size))),
    chips.length > 0 && make("ul", { class: "levels", "aria-label": "Guarantees, the strongest first" },
      key !== null && make("li", {}, `On key ${key} alone, unless “across keys”:`), broken, chips),
    severity.levels.filter((level) => level.answer === "unknown").map((level) => make("p", { class: "small soft" }, `? ${level.name} is undecided here: ${level.why}.`)),
    severity.levels.some((level) => level.answer === "unknown")
      && make("p", { class: "small soft" }, "These are quick tests beside the violation. A check with --consistency has rules of its own, and may decide more."),
    chips.length > 0 && make("details", { class: "small" },
      make("summary", {}, "What these guarantees mean and how they were violated"),
      make("dl", {}, severity.levels.map((level) => [
        make("dt", {}, `${ANSWERS[level.answer][0]} ${level.name}`),
        make("dd", {}, level.meaning, level.why && make("span", { class: "soft" }, ` ${ANSWERS[level.answer][1]}: ${level.why}.`)),
      ]))));
}

function fragments(children) {
  return children.filter((child) => child);
}

function caption(anomaly, strips) {
  const parts = [anomaly.timed ? "The time axis is stretched." : "The history has no times; events are shown in order."];
  const context = anomaly.operations.filter((operation) => operation.part === "context").length;
  if (anomaly.core_left_out > 0) parts.push(`${counted(anomaly.core_left_out, "more operation")} of the counterexample ${anomaly.core_left_out === 1 ? "is" : "are"} not drawn.`);
  if (context > 0) parts.push(`Grey: other operations on the same ${anomaly.seen ? "keys" : "key"}${anomaly.left_out > 0 ? `, of which the page leaves out ${whole(anomaly.left_out)}` : ""}.`);
  parts.push(anomaly.seen ? "Red: the transactions whose results show the anomaly." : "Red: the operation that revealed the violation.");
  if (anomaly.timed && strips && strips.length > 0) parts.push("Diamond: the node answered.");
  if (anomaly.faults.some((fault) => fault.certain > fault.from || fault.gone > fault.to)) parts.push("A fault began or ended somewhere in its dotted part.");
  if (anomaly.confirmed !== null) parts.push(anomaly.confirmed ? "Confirmed by a second checker, which tries every order." : "Not confirmed by the second checker, which tries every order.");
  return parts.join(" ");
}
