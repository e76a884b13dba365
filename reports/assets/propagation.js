// For systems that may be late: how far behind each node was over time, and what was lost during which fault.

/** One lane for each node. All share one scale, by square root, so that a long delay does not flatten the others. */
function propagationDrawing(data, faults, wide) {
  const tall = data.lanes.length > 12 ? 20 : 40;
  const [left, right, top] = [clamp(Math.max(...data.lanes.map((lane) => measure(lane.name, 12))) + 12, 34, 110), 76, 20];
  const room = Math.max(wide - left - right, 60);
  const bottom = top + tall * data.lanes.length;
  const x = (seconds) => left + room * clamp(seconds / data.to, 0, 1);
  const step = room / data.buckets;
  const greatest = (bars) => Math.max(0, ...bars.map((bar) => bar[2]));
  const high = Math.max(...data.lanes.map((lane) => greatest(lane.bars))) || 1;
  const size = (value) => (data.is_time ? span(value) : short(value));
  const column = (kind, bucket, base, height, tip) => draw("rect",
    { class: kind, x: left + bucket * step, y: base - height, width: Math.max(step - 0.6, 1), height },
    draw("title", {}, `${clock(bucket * data.to / data.buckets, 1)} s: ${tip}`));
  const lane = ({ name, bars, lost }, i) => {
    const base = top + tall * (i + 1);
    const height = (value) => Math.max((tall - 8) * Math.sqrt(Math.max(value, 0) / high), 1);
    return draw("g", {},
      draw("path", { class: "axis", d: `M${left} ${base}h${room}` }),
      draw("text", { x: left - 8, y: base - 4, "text-anchor": "end" }, fit(name, left - 10, 12)),
      draw("text", { x: left + room + 8, y: base - 4, class: "faint" }, bars.length > 0 ? size(greatest(bars)) : ""),
      bars.map(([bucket, median, most]) => [["greatest", most], ["median", median]].map(([kind, value]) =>
        column(kind, bucket, base, height(value), `median ${size(median)}, greatest ${size(most)}`))),
      lost.map(([bucket, count]) => draw("path", { class: "lost", d: `M${left + (bucket + 0.5) * step - 4} ${base - 9}h8l-4 9z` },
        draw("title", {}, `${data.loss}: ${whole(count)}`))));
  };
  return draw("svg", { width: wide, height: bottom + 22, role: "img", "aria-label": data.title },
    faults.filter((fault) => fault.in_force).map((fault) => [
      draw("rect", { class: "shade", x: x(fault.from), y: 2, width: Math.max(x(fault.to) - x(fault.from), 1), height: bottom - 2 },
        draw("title", {}, `${fault.name}: ${fault.what}`)),
      draw("text", { x: x(fault.from) + 3, y: 14, class: "faint" }, fit(fault.name, x(fault.to) - x(fault.from) - 4, 12))]),
    ticks(data.to, room / 95).map((time) => draw("text", { x: x(time), y: bottom + 16, class: "faint", "text-anchor": "middle" }, `${time} s`)),
    draw("text", { x: left + room + 8, y: 14, class: "faint" }, "greatest"),
    data.lanes.map(lane));
}

function propagationView(data, faults, id) {
  const holder = make("div", {});
  const key = (shape, text) => make("li", {}, draw("svg", { width: 12, height: 12, "aria-hidden": "true" }, shape), text);
  const box = (kind) => draw("rect", { class: kind, width: 12, height: 12 });
  const rows = data.losses.map((row) => make("tr", {}, number(row.count), make("td", {}, row.fault),
    make("td", {}, momentButton(row.from), row.to > row.from && ` to ${clock(row.to)} s`), make("td", {}, row.nodes), make("td", {}, row.examples)));
  const view = make("section", { class: "propagation", "aria-labelledby": id },
    make("h2", { id }, data.title),
    make("p", { class: "lead" }, `${data.lead} Bar heights use a square-root scale.`),
    holder,
    make("ul", { class: "legend" }, key(box("median"), "median"), key(box("greatest"), "greatest"), key(box("shade"), "fault"),
      data.loss && key(draw("path", { class: "lost", d: "M1 2h10l-5 9z" }), rows.length + data.losses_left_out > 0 ? data.loss : `${data.loss} (none)`)),
    rows.length > 0 && table("losses", "Losses by fault", [[data.loss, true], ["fault"], ["when"], ["nodes"], ["for example"]], rows),
    data.losses_left_out > 0 && make("p", { class: "small soft" }, `${whole(data.losses_left_out)} more are not in the table.`));
  return { view, render: () => holder.replaceChildren(propagationDrawing(data, faults, holder.clientWidth)) };
}
