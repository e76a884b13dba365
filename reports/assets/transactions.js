// Transactions: the isolation levels and what broke each, and what each transaction saw.

const REASONS = {
  "write-write": "ww: the second overwrote the first", "write-read": "wr: the second read from the first",
  "read-write": "rw: the second changed what the first had read",
  process: "same client, later", "real-time": "began after its end",
};

/** Why one transaction had to come before another. */
function reasonView(edge) {
  return make("span", {}, make("b", {}, `T${edge.before} before T${edge.after}`), ` (${REASONS[edge.kind] || edge.kind}): ${edge.why}`);
}

/** All levels, the strongest first. */
function ladderView(ladder) {
  const row = (rung) => make("li", { class: `rung ${rung.answer} ${rung.name === ladder.asked ? "asked" : ""}` },
    make("span", { class: `level ${rung.answer}` }, `${ANSWERS[rung.answer][0]} ${rung.name}`),
    make("span", {}, rung.name === ladder.asked && make("b", {}, "Asked for. "), rung.gloss,
      rung.broken_by && make("span", { class: "broken" }, make("b", {}, ` Ruled out by the anomaly “${rung.broken_by[0]}”. `), rung.broken_by[1]),
      rung.answer === "unknown" && make("span", { class: "soft" }, " Could not be determined.")));
  return make("section", { "aria-labelledby": "levels" },
    make("h2", { id: "levels" }, "Isolation levels"),
    make("p", { class: "lead" }, "Which isolation levels held, from the strongest to the weakest."),
    make("ol", { class: "ladder" }, ladder.rungs.map(row)));
}

/** What clients saw of the keys that an anomaly is about, in the order in which they began. */
function seenView(seen, timed) {
  const when = ([from, to]) => (timed ? `${clock(from, 4)} to ${to === null ? "?" : clock(to, 4)}` : "");
  const rows = seen.rows.map((row) => make("tr", { class: row.is_core ? "core" : "soft" },
    make("th", { scope: "row" }, `T${row.id}`),
    make("td", {}, `${row.process}${row.node ? ` via ${row.node}` : ""}`),
    timed && make("td", { class: "number" }, when(row.time)),
    row.cells.map((cell) => make("td", {}, cell || "–")),
    make("td", {}, row.outcome)));
  const heads = [["transaction"], ["client"], timed && ["time, s", true], ...seen.keys.map((key) => [`key ${key}`]), ["outcome"]];
  return make("div", { class: "seen" },
    make("h2", {}, "What each client saw of these keys, and did with them"),
    table("transactions", "Transactions on these keys", heads.filter(Boolean), rows));
}
