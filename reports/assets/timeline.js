// The run over time: the strip of violations, faults and roles, and the charts of throughput, latency and log positions.

const RIGHT = 14;
const ROW = 18;
const STRIP = 16;
/** Below this width, labels give way to the axis. */
const NARROW = 560;

/** Puts faults into as few rows as can be without overlaps. Each name has rows of its own, unless they `areMixed`. */
function faultRows(faults, areMixed) {
  const rows = [];
  const names = [...new Set(faults.map((fault) => fault.name))];
  for (const fault of faults) {
    const kind = names.indexOf(fault.name);
    let row = rows.find((candidate) => (areMixed || candidate.kind === kind) && candidate.end <= fault.from);
    if (!row) {
      row = { kind, name: fault.name, end: 0, faults: [] };
      rows.push(row);
    }
    row.faults.push({ ...fault, kind });
    row.end = fault.gone;
  }
  return areMixed ? rows : rows.sort((a, b) => a.kind - b.kind);
}

/** What is drawn when the whole run is: computed when the report was made. */
function wholeRun(line) {
  const { low, high, column_s: column, rows_per_decade: rows, points, p50, p99, operations, drawn } = line.latency;
  const placed = (flat) => flat.map((value, i) => (i % 2 === 0 ? Math.min(value * column, line.to) : low + value / rows));
  return {
    from: 0, bucket: line.bucket, ended: operations, drawn, exact: true, throughput: line.throughput, low, high, p50, p99,
    points: { ok: placed(points.ok), fail: placed(points.fail), info: placed(points.info) },
  };
}

/** An empty figure with the time axis of the shared range. */
function timeFigure(line, summary, { width, top, bottom, names, label, tell }) {
  const left = clamp(16 + Math.max(...names.map((name) => measure(name, 12))), 50, width < NARROW ? 72 : 130);
  const stretch = shared.state;
  const { from, to } = stretch;
  const wide = width - RIGHT;
  const x = (time) => left + ((clamp(time, from, to) - from) / (to - from)) * (wide - left);
  const inside = (start, end) => end >= from && start <= to;
  const svg = draw("svg", { width, height: bottom + 20, viewBox: `0 0 ${width} ${bottom + 20}`, role: "group", "aria-label": label });
  const view = { svg, line, summary, stretch, x, inside, left, width, bottom, tell, wide };
  drawTimeAxis(view, top);
  return view;
}

function stripFigure({ timeline: line, findings, wrong_answers: wrong }, width, tell, choose) {
  const rows = faultRows(line.faults, true);
  const outages = line.is_sample ? [] : line.outage ? [line.outage] : line.measures.unavailable.all.stretches;
  let next = 4;
  const [marks, faults, outage, nodes] = [findings.length > 0 ? ROW : 0, rows.length * ROW, outages.length > 0 ? ROW : 0, line.nodes.length * STRIP]
    .map((height) => (next += height) - height);
  const names = ["violations", outageLane(line), ...line.nodes.map((strip) => strip.node)];
  const view = timeFigure(line, wholeRun(line), { width, top: 2, bottom: Math.max(next, 20) + 2, names, tell, label: "The whole run: violations, faults, and the role of each node" });
  rows.forEach((row, i) => drawFaultRow(view, row, i === 0 ? "faults" : "", faults + i * ROW));
  if (outages.length > 0) drawOutages(view, outages, outage);
  line.nodes.forEach((strip, i) => drawStrip(view, strip, nodes + i * STRIP));
  if (findings.length > 0) drawFindings(view, findings, line.is_sample ? [] : wrong ?? [], marks, choose);
  addCursor(view, 2);
  return view.svg;
}

function chartsFigure(line, summary, width, tell, operations, hasAll) {
  const [rate, latency] = [{ top: 26, height: 90 }, { top: 150, height: 120 }];
  const progress = hasAll && line.progress.length > 0 && { top: 280, height: 116 };
  const last = progress || (hasAll ? latency : rate);
  const view = timeFigure(line, summary, { width, top: rate.top, bottom: last.top + last.height, names: ["10,000 ms"], tell, label: hasAll ? "Operations, latency and log positions over time" : "Operations over time" });
  drawShades(view, rate.top);
  if (!drawClients(view, rate, operations)) drawThroughput(view, rate);
  if (hasAll) drawLatency(view, latency);
  if (progress) drawProgress(view, progress);
  addCursor(view, rate.top);
  return view.svg;
}

/** A diamond for each finding, and a tick for each answer that is known to be wrong, so that no burst looks clean for lack of an explanation. */
function drawFindings(view, findings, wrong, top, choose) {
  const { svg, x, left, inside } = view;
  const marks = wrong.filter((time) => inside(time, time)).map((time) => `M${(x(time) - 0.5).toFixed(1)} ${top + 4}h1v10h-1z`);
  svg.append(
    draw("text", { x: left - 8, y: top + 13, "font-size": 12, "text-anchor": "end" }, "violations"),
    draw("path", { class: "wrong-answers", d: marks.join("") }, draw("title", {}, "Answers that are known to be wrong")),
    ...findings.filter(({ moment }) => moment !== null && inside(moment, moment)).reverse().map((finding) => draw("path", {
      class: "violated", d: `M${x(finding.moment)} ${top + 1}l7 8l-7 8l-7 -8z`, click: () => choose(finding),
    }, draw("title", {}, `${finding.title}, ${clock(finding.moment)} s`))));
}

function drawTimeAxis(view, top) {
  const { svg, stretch, x, bottom, left, wide } = view;
  const length = stretch.to - stretch.from;
  const steps = ticks(length, Math.max((wide - left) / 95, 4));
  const step = steps.length > 1 ? steps[1] : length;
  const digits = clamp(Math.ceil(-Math.log10(step)), 0, 6);
  for (let i = Math.ceil(stretch.from / step - 1e-9); i * step <= stretch.to + step * 1e-6; i += 1) {
    const time = i * step;
    const text = `${digits > 0 ? time.toFixed(digits) : short(time)} s`;
    const middle = Math.min(x(time), view.width - measure(text, 11) / 2 - 5);
    svg.append(
      draw("line", { class: "grid", x1: x(time), x2: x(time), y1: top, y2: bottom }),
      draw("text", { class: "faint", x: middle, y: bottom + 14, "font-size": 11, "text-anchor": "middle" }, text),
    );
  }
  svg.append(draw("line", { class: "axis", x1: left, x2: wide, y1: bottom, y2: bottom }));
}

function drawShades(view, top) {
  const { svg, line, x, inside } = view;
  const height = view.bottom - top;
  for (const fault of line.faults.filter((candidate) => candidate.in_force && inside(candidate.from, candidate.to))) {
    svg.append(draw("rect", {
      class: "shade", x: x(fault.from), y: top, width: Math.max(x(fault.to) - x(fault.from), 1), height,
    }));
  }
}

function scaleMarks(view, marks, y, text) {
  for (const mark of marks) {
    view.svg.append(
      draw("line", { class: "grid", x1: view.left, x2: view.wide, y1: y(mark), y2: y(mark) }),
      draw("text", { class: "faint", x: view.left - 6, y: y(mark) + 4, "font-size": 11, "text-anchor": "end" }, text(mark)),
    );
  }
}

function drawThroughput(view, panel) {
  const { svg, summary, stretch, x, left } = view;
  const { ok, fail, info } = summary.throughput;
  const sums = ok.map((rate, i) => rate + fail[i] + info[i]);
  const high = Math.max(...sums, 1);
  const y = (rate) => panel.top + panel.height - (rate / high) * panel.height;
  svg.append(draw("text", { x: left, y: panel.top - 9, "font-size": 12, "font-weight": 600 }, "Operations ended per second"));
  scaleMarks(view, ticks(high, 3), y, short);
  const area = (low, top, name) => {
    let path = "";
    top.forEach((rate, i) => {
      if (rate <= low[i]) return;
      const begin = summary.from + i * summary.bucket;
      if (begin > stretch.to || begin + summary.bucket < stretch.from) return;
      const [x1, x2] = [x(begin), x(begin + summary.bucket)];
      path += `M${x1.toFixed(1)} ${y(low[i]).toFixed(1)}V${y(rate).toFixed(1)}H${x2.toFixed(1)}V${y(low[i]).toFixed(1)}Z`;
    });
    if (path) svg.append(draw("path", { class: `area-${name}`, d: path }));
  };
  const failed = fail.map((rate, i) => ok[i] + rate);
  area(ok.map(() => 0), ok, "ok");
  area(ok, failed, "fail");
  area(failed, sums, "info");
}

function drawLatency(view, panel) {
  const { svg, summary, x, left, inside } = view;
  const { low, high, points, p50, p99 } = summary;
  const decades = Math.max(high - low, 1);
  const y = (log) => panel.top + panel.height - ((log - low) / decades) * panel.height;
  svg.append(draw("text", { x: left, y: panel.top - 9, "font-size": 12, "font-weight": 600 }, "Latency",
    draw("tspan", { class: "faint", "font-weight": 400, dx: 6 }, "logarithmic")));
  const marks = [];
  for (let log = low; log <= high; log += 1) marks.push(log);
  scaleMarks(view, marks, y, (log) => (log >= 3 ? `${whole(10 ** (log - 3))} s` : log < 0 ? `${10 ** (log + 3)} µs` : `${10 ** log} ms`));
  for (const outcome of ["ok", "fail", "info"]) {
    const flat = points[outcome];
    const parts = [];
    for (let i = 0; i < flat.length; i += 2) {
      if (inside(flat[i], flat[i])) parts.push(`M${x(flat[i]).toFixed(1)} ${y(flat[i + 1]).toFixed(1)}h0`);
    }
    if (parts.length > 0) svg.append(draw("path", { class: `points ${outcome}`, d: parts.join("") }));
  }
  for (const [name, values] of [["p99", p99], ["p50", p50]]) {
    let path = "";
    let pen = "M";
    values.forEach((value, i) => {
      const middle = summary.from + (i + 0.5) * summary.bucket;
      if (value === null || !inside(middle, middle)) { pen = "M"; return; }
      path += `${pen}${x(middle).toFixed(1)} ${y(Math.log10(Math.max(value, 1e-3))).toFixed(1)}`;
      pen = "L";
    });
    svg.append(draw("path", { class: name, d: path }));
  }
}

/** A weave for each kind of fault, so that they can be told apart without colour. */
function weave(kind, x1, x2, top, height) {
  const parts = [];
  const step = 7;
  const lean = [height, -height, 0, height / 2, -height / 2, 0][kind % 6];
  for (let x = x1 - Math.abs(lean); x < x2 + Math.abs(lean); x += kind % 6 === 5 ? 3.5 : step) {
    // Each line is cut where it leaves the band.
    const [from, to] = [x, x + lean];
    const at = (part) => [from + (to - from) * part, top + height * (1 - part)];
    let [a, b] = [0, 1];
    if (lean !== 0) {
      const [first, second] = [(x1 - from) / lean, (x2 - from) / lean].sort((p, q) => p - q);
      a = Math.max(a, first);
      b = Math.min(b, second);
    } else if (from < x1 || from > x2) continue;
    if (a >= b) continue;
    const [start, end] = [at(a), at(b)];
    parts.push(`M${start[0].toFixed(1)} ${start[1].toFixed(1)}L${end[0].toFixed(1)} ${end[1].toFixed(1)}`);
  }
  return parts.join("");
}

function tellFault(fault) {
  const parts = [`${fault.name}: ${fault.what}`];
  if (fault.nodes.length > 0) parts.push(`on ${fault.nodes.join(", ")}`);
  if (fault.in_force && fault.certain > fault.from) parts.push(`certain from ${clock(fault.certain)} s`);
  parts.push(fault.in_force ? `${clock(fault.from)} s to ${clock(fault.to)} s, ${fault.outcome}` : `${clock(fault.from)} s, ${fault.outcome}`);
  if (fault.gone > fault.to) parts.push(`certainly over at ${clock(fault.gone)} s`);
  if (fault.evidence) parts.push(`injected: ${fault.evidence}`);
  if (fault.healed) parts.push(`healed (${fault.healed}): ${fault.healed_evidence}`);
  else if (fault.in_force) parts.push("never healed");
  return parts.join(" · ");
}

/** The longest text that fits between `x1` and the next fault. */
function faultLabel({ name, nodes, what }, x1, limit) {
  const short = `${name} ${nodes.join(", ")}`.trim();
  const texts = [nodes.every((node) => what.includes(node)) ? `${name}: ${what}` : `${short}: ${what}`, short];
  return texts.find((text) => measure(text, 10.5) <= limit - x1 - 8) ?? fit(short, limit - x1 - 8, 10.5);
}

function drawFaultRow(view, row, title, top) {
  const { svg, x, left, tell, inside } = view;
  svg.append(draw("text", { x: left - 8, y: top + 13, "font-size": 12, "text-anchor": "end" }, title));
  row.faults.forEach((fault, i) => {
    if (!inside(fault.from, fault.gone)) return;
    const [told, kind] = [tellFault(fault), fault.kind % 6];
    const group = draw("g", {
      class: "fault", role: "img", "aria-label": told,
      mouseenter: () => tell([make("b", {}, `${fault.name}: ${fault.what}`), told.slice(`${fault.name}: ${fault.what}`.length)]),
    });
    const x1 = x(fault.from);
    const x2 = Math.max(x(fault.to), x1 + 3);
    if (fault.in_force) {
      // A range that shows only an uncertain edge has nothing solid.
      const certain = inside(fault.certain, fault.to) ? Math.min(x(fault.certain), x2 - 3) : x2;
      group.append(
        draw("rect", { class: "setting-in", x: x1, y: top + 2, width: Math.max(certain - x1, 0), height: 14 }),
        draw("rect", { class: "setting-in", x: x2, y: top + 2, width: Math.max(x(fault.gone) - x2, 0), height: 14 }),
        draw("rect", { class: `fault-${kind} wash`, x: certain, y: top + 2, width: x2 - certain, height: 14 }),
        draw("path", { class: `fault-${kind} weave`, d: weave(kind, certain, x2, top + 2, 14) }),
        draw("rect", { class: `fault-${kind} edge-of-band ${fault.outcome}`, x: certain, y: top + 2, width: x2 - certain, height: 14 }),
      );
    } else {
      group.append(draw("path", { class: `fault-${kind} weave`, d: `M${x1 - 4} ${top + 5}l8 8m0 -8l-8 8` }));
    }
    const next = row.faults[i + 1];
    const label = faultLabel(fault, x1, Math.min(next ? x(next.from) : view.width, Math.max(x2, x1 + 110)));
    if (fault.in_force && label) {
      group.append(
        draw("rect", { class: "behind", x: x1 + 2, y: top + 3, width: measure(label, 10.5) + 4, height: 12 }),
        draw("text", { x: x1 + 4, y: top + 12.7, "font-size": 10.5 }, label));
    }
    group.append(draw("title", {}, told));
    svg.append(group);
  });
}

function drawStrip(view, strip, top) {
  const { svg, x, left, inside } = view;
  svg.append(draw("text", { x: left - 8, y: top + 12, "font-size": 12, "text-anchor": "end" }, fit(strip.node, left - 14, 12), draw("title", {}, strip.node)));
  if (strip.stretches.length === 0) {
    svg.append(draw("text", { class: "faint", x: left, y: top + 12, "font-size": 11 }, "nothing recorded"));
  }
  let term = null;
  for (const stretch of strip.stretches) {
    // A status has 0 for a term that the node did not report.
    const begins = stretch.term > 0 && stretch.term !== term;
    const known = term !== null;
    if (begins) term = stretch.term;
    if (!inside(stretch.from, stretch.to)) continue;
    const x1 = x(stretch.from);
    const x2 = Math.max(x(stretch.to), x1 + 0.8);
    svg.append(roleShape(strip.node, stretch, x1, x2, top + 1, 14));
    if (begins && known && inside(stretch.from, stretch.from)) svg.append(draw("line", { class: "term", x1, x2: x1, y1: top, y2: top + 16 }));
  }
}

/** The role of a node: tall if it led, hatched if it did not answer. Its label keeps clear of the places in `marks`. */
function roleShape(node, stretch, x1, x2, top, height, marks = []) {
  const known = ["leader", "candidate", "follower", "down"].includes(stretch.role);
  const leads = stretch.role === "leader";
  const tall = leads ? height : 8;
  const y = top + (height - tall) / 2;
  const term = stretch.label ?? (stretch.term ? `term ${stretch.term}` : "");
  const name = [stretch.role === "down" ? "no status" : stretch.role, term].filter(Boolean).join(", ");
  const group = draw("g", {}, draw("rect", { class: `role-${known ? stretch.role : "other"}`, x: x1, y, width: x2 - x1, height: tall }),
    draw("title", {}, `${node}: ${name}, ${clock(stretch.from)} s to ${clock(stretch.to)} s`));
  if (stretch.role === "down") group.append(draw("path", { class: "down-weave", d: weave(0, x1, x2, y, tall) }));
  if (stretch.role === "down" && x2 - x1 > 60) group.append(draw("text", { class: "term-text halo", x: x1 + 4, y: y + 7.5 }, "no status"));
  if (leads) {
    const edges = [x1, ...marks.filter((x) => x > x1 - 4 && x < x2).sort((a, b) => a - b), x2];
    const gaps = edges.slice(1).map((to, at) => ({ from: edges[at] + (at > 0 ? 4 : 0), to }));
    const gapFor = (candidate) => gaps.find(({ from, to }) => measure(candidate, 10, 650) < to - from - 8);
    const text = (term ? [`leader · ${term}`, term, term.split(" ")[1]] : ["leader"]).find(gapFor);
    if (text) group.append(draw("text", { class: "term-text role-leader-text", x: gapFor(text).from + 4, y: top + height - 3.4, "pointer-events": "none" }, text));
  }
  return group;
}

function outageLane(line) {
  return line.outage ? "longest outage" : "no success";
}

function drawOutages(view, outages, top) {
  const { svg, line, x, left, inside } = view;
  const tip = line.outage ? "the longest outage of a healthy majority" : "no operation succeeded";
  svg.append(draw("text", { x: left - 8, y: top + 13, "font-size": 12, "text-anchor": "end" }, outageLane(line)));
  for (const [from, to] of outages.filter(([start, end]) => inside(start, end))) {
    const [x1, x2] = [x(from), Math.max(x(to), x(from) + 2)];
    svg.append(draw("g", {},
      draw("rect", { class: "without", x: x1, y: top + 3, width: x2 - x1, height: 12 }),
      draw("path", { class: "down-weave", d: weave(1, x1, x2, top + 3, 12) }),
      draw("title", {}, `${tip}: ${clock(from)} s to ${clock(to)} s`)));
  }
}

const DASHES = ["", "7 3", "2 2", "9 3 2 3", "4 4", "12 3"];

/** How far each node's log is committed; where a node has applied less, a thin line beneath. */
function drawProgress(view, panel) {
  const { svg, line, x, left, inside, stretch } = view;
  const top = panel.top + 22;
  const height = panel.height - 26;
  svg.append(draw("text", { x: left, y: panel.top + 13, "font-size": 12, "font-weight": 600 }, "Log position",
    draw("tspan", { class: "faint", "font-weight": 400, dx: 6 }, view.width < NARROW ? "thin: applied" : "where two lines differ: committed, and applied (thin)")));
  const series = line.progress.map((node) => {
    const points = [];
    for (let i = 0; i < node.points.length; i += 3) points.push(node.points.slice(i, i + 3));
    // One point beyond either end, so that lines reach the edges.
    return { node: node.node, points: points.filter(([time], i) => inside(time, time) || inside(points[i + 1]?.[0] ?? -1, points[i + 1]?.[0] ?? -1) || inside(points[i - 1]?.[0] ?? -1, points[i - 1]?.[0] ?? -1)) };
  });
  const all = series.flatMap((node) => node.points.flatMap(([, commit, applied]) => [commit, applied])).filter((index) => index >= 0);
  if (all.length === 0) return;
  const low = stretch.from > 0 ? Math.min(...all) : 0;
  const high = Math.max(...all, low + 1);
  const y = (index) => top + height - ((index - low) / (high - low)) * height;
  const steps = ticks(high - low, 3);
  const step = Math.max(steps.length > 1 ? steps[1] : 1, 1);
  const marks = [];
  for (let mark = Math.ceil(low / step) * step; mark <= high; mark += step) marks.push(mark);
  scaleMarks(view, marks, y, (mark) => whole(mark));
  series.forEach(({ node, points }, n) => {
    const path = (of) => {
      let [d, pen] = ["", "M"];
      for (const point of points) {
        if (point[of] < 0) { pen = "M"; continue; }
        d += `${pen}${x(point[0]).toFixed(1)} ${y(point[of]).toFixed(1)}`;
        pen = "L";
      }
      return d;
    };
    const title = draw("title", {}, `${node}: log committed`);
    svg.append(
      draw("path", { class: `applied fault-line-${n % 6}`, d: path(2) }),
      draw("path", { class: `committed fault-line-${n % 6}`, d: path(1), "stroke-dasharray": DASHES[n % 6] || null }, title));
  });
}

/** The readout for a moment. */
function tellMoment({ line, summary }, time) {
  const { ok, fail, info } = summary.throughput;
  const bucket = clamp(Math.floor((time - summary.from) / summary.bucket), 0, ok.length - 1);
  const parts = line.is_sample ? [] : [`${short(ok[bucket])} ok/s, ${short(fail[bucket])} failed/s, ${short(info[bucket])} unknown/s`];
  const [p50, p99] = [summary.p50[bucket], summary.p99[bucket]];
  if (p50 !== null && !line.is_sample) parts.push(`p50 ${short(p50)} ms, p99 ${short(p99)} ms`);
  for (const fault of line.faults) if (fault.in_force && fault.from <= time && time <= fault.to) parts.push(`${fault.name}: ${fault.what}`);
  const of = (role) => line.nodes
    .map((strip) => [strip.node, strip.stretches.find((stretch) => stretch.from <= time && time < stretch.to)])
    .filter(([, stretch]) => stretch && stretch.role === role)
    .map(([node, stretch]) => (!stretch.term || "label" in stretch ? node : `${node} (term ${stretch.term})`));
  if (of("leader").length > 0) parts.push(`leader ${of("leader").join(", ")}`);
  if (of("down").length > 0) parts.push(`no status from ${of("down").join(", ")}`);
  return [make("b", {}, `${clock(time)} s`), ` · ${parts.join(" · ")}`];
}

/** A click moves the cursor, and dragging or the wheel with Ctrl chooses the time range. */
function addCursor(view, top) {
  const { svg, stretch, x, inside, left, wide, bottom, tell } = view;
  const pinned = draw("line", { class: "pinned", y1: top, y2: bottom });
  const range = draw("rect", { class: "dragged", y: top, height: bottom - top });
  svg.append(range, pinned);
  svg.placeCursor = () => {
    const { moment } = shared.state;
    for (const end of ["x1", "x2"]) pinned.setAttribute(end, moment !== null && inside(moment, moment) ? x(moment) : -9);
    if (moment !== null) tell(tellMoment(view, moment));
  };
  svg.placeCursor();
  const timeAt = (event) => stretch.from + clamp((event.clientX - svg.getBoundingClientRect().left - left) / (wide - left), 0, 1) * (stretch.to - stretch.from);
  let held = null;
  svg.addEventListener("pointerdown", (event) => { held = event.target.matches(".violated, .bar") ? null : timeAt(event); });
  svg.addEventListener("pointermove", (event) => {
    const at = timeAt(event);
    if (!event.target.closest("g.fault")) tell(tellMoment(view, at));
    if (held !== null) for (const [name, value] of [["x", x(Math.min(held, at))], ["width", Math.abs(x(at) - x(held))]]) range.setAttribute(name, value);
  });
  const release = () => { held = null; range.removeAttribute("width"); svg.placeCursor(); };
  svg.addEventListener("pointerup", (event) => {
    const at = timeAt(event);
    if (held !== null && Math.abs(x(at) - x(held)) > 6) shared.setStretch(Math.min(held, at), Math.max(held, at));
    else if (held !== null) shared.setMoment(at, "time");
    release();
  });
  for (const end of ["pointerleave", "pointercancel"]) svg.addEventListener(end, release);
  svg.addEventListener("wheel", (event) => {
    if (!event.ctrlKey) return;
    event.preventDefault();
    shared.zoom(event.deltaY < 0 ? 0.8 : 1.25, timeAt(event));
  }, { passive: false });
}

/** A figure that is drawn anew for each time range, and follows the cursor. */
function followingFigure(holder, drawn) {
  let isDue = false;
  const render = () => { isDue = false; if (holder.clientWidth > 0) holder.replaceChildren(drawn(Math.max(holder.clientWidth, 240))); };
  shared.on("stretch", () => { if (!isDue) requestAnimationFrame(render); isDue = true; });
  shared.on("moment", () => holder.firstChild?.placeCursor());
  return render;
}

function stripView(page, choose) {
  const [holder, readout] = [make("div", { class: "lanes", tabindex: 0, role: "group", "aria-label": "The whole run" }), make("span", { class: "readout" })];
  const render = followingFigure(holder, (width) => stripFigure(page, width, (told) => readout.replaceChildren(...told), choose));
  const button = (text, label, click) => make("button", { type: "button", "aria-label": label, title: label, click }, text);
  const hasRoles = page.timeline.nodes.some((strip) => strip.stretches.some(({ role }) => role === "candidate"));
  const notes = [page.group, hasRoles && "yellow: candidate; tick: new term", page.timeline.nodes.some((strip) => strip.condensed) && "some changes of role are too short to be drawn"];
  return {
    render,
    view: make("section", { id: "time", class: "strip", "aria-label": "Over time" }, holder,
      make("div", { class: "beneath" },
        button("+", "Zoom in on the timeline", () => shared.zoom(0.5, shared.state.moment)),
        button("−", "Zoom out of the timeline", () => shared.zoom(2, shared.state.moment)),
        button("Whole run", "Whole run", () => shared.setStretch(0, shared.state.end)),
        readout, make("span", { class: "small soft" }, notes.filter(Boolean).join("; ")))),
  };
}

/** `hasAll`: latency and log positions too. */
function chartsView(line, hasAll) {
  const [holder, readout, caption] = [make("div", {}), make("p", { class: "readout" }), make("p", { class: "small soft" })];
  const functions = make("label", { class: "choice", hidden: "" });
  let [operations, chosen] = [null, -1];
  const render = followingFigure(holder, (width) => {
    const isStored = operations === null || (shared.isWhole() && chosen < 0);
    const summary = isStored ? wholeRun(line) : summarise(operations, shared.state.from, shared.state.to, chosen);
    caption.textContent = hasAll ? chartsCaption(line, summary, operations) : "";
    return chartsFigure(line, summary, width, (told) => readout.replaceChildren(...told), operations, hasAll);
  });
  return {
    view: make("figure", { class: "charts" }, hasAll && functions, holder, hasAll && readout, chartsLegend(line, hasAll), caption),
    render,
    /** From now on a stretch of time is drawn from the operations in it. */
    use: (read) => {
      operations = read;
      const options = ["all operations", ...read.lists.f].map((name, i) => make("option", { value: i - 1 }, name));
      functions.append("Show ", make("select", { change: (event) => { chosen = Number(event.target.value); render(); } }, options));
      functions.hidden = read.lists.f.length < 2;
      if (!shared.isWhole()) render();
    },
  };
}

function chartsCaption(line, summary, operations) {
  const parts = [summary.drawn < summary.ended
    ? `${whole(summary.ended)} operations, drawn as ${whole(summary.drawn)} points.`
    : `${counted(summary.ended, "operation")}, one point each.`];
  parts.push(`Rates and percentiles are per ${short(summary.bucket)} s.`);
  if (!summary.exact && operations && operations.meta.one_in > 1) parts.push("Only operations contained in this page are counted.");
  if (!summary.exact && operations && operations.meta.tick > 1e-6) parts.push(`Times are rounded to ${span(operations.meta.tick)}.`);
  if (line.unended > 0) parts.push(`${counted(line.unended, "operation")} never completed and ${line.unended === 1 ? "is" : "are"} not shown.`);
  return parts.join(" ");
}

function chartsLegend(line, hasAll) {
  const sample = (shape) => draw("svg", { width: 22, height: 14, "aria-hidden": "true" }, shape);
  const block = (name) => sample(draw("rect", { class: name, x: 1, y: 2, width: 20, height: 10 }));
  const stroke = (name, dashes) => sample(draw("path", { class: name, d: "M1 7H21", "stroke-dasharray": dashes || null }));
  const items = [[block("area-ok"), "ok"], [block("area-fail"), "failed"], [block("area-info"), "unknown outcome"], [block("shade"), "a fault"]];
  const ofLogs = line.progress.map((node, n) => [stroke(`committed fault-line-${n % 6}`, DASHES[n % 6]), `log of ${node.node}`]);
  if (hasAll) items.push([stroke("p50"), "p50 of ok"], [stroke("p99"), "p99 of ok"], ...ofLogs);
  return make("ul", { class: "legend" }, items.map(([picture, text]) => make("li", {}, picture, text)));
}
