// The tables: coverage, faults with their evidence, and the facts of the run.

function chip(verdict, word) {
  return make("span", { class: `chip ${verdict}` }, word);
}

function number(value) {
  return make("td", { class: value === 0 ? "number zero" : "number" }, whole(value));
}

function table(kind, caption, heads, rows) {
  const head = heads.map(([text, numeric]) => make("th", { scope: "col", class: numeric ? "number" : null }, text));
  return make("div", { class: `scroll ${kind}`, tabindex: 0, role: "group", "aria-label": caption },
    make("table", {}, make("thead", {}, make("tr", {}, head)), make("tbody", {}, rows)));
}

/** For a set or queue: the items with a problem. */
function ledgerView(ledger) {
  const rows = ledger.rows.map((row) => make("tr", {}, make("th", { scope: "row" }, row.item),
    [row.fate, row.added, row.missed, row.seen].map((text) => make("td", {}, text))));
  return make("div", { class: "ledger" },
    make("h2", {}, "Lost, duplicated and unexpected items"),
    table("items", "Items with a problem", [["item"], ["problem"], ["added"], ["contradicted by"], ["last seen"]], rows),
    ledger.more && make("p", { class: "small soft" }, `Also ${ledger.more}.`));
}

function operationsTable(work) {
  const sum = [0, 1, 2].map((i) => work.operations.reduce((total, [, counts]) => total + counts[i], 0));
  const row = (name, counts, total) => make("tr", { class: total ? "total" : null },
    make("th", { scope: "row" }, name), counts.map(number), number(counts.reduce((a, b) => a + b, 0)));
  const rows = work.operations.map(([f, counts]) => row(f, counts, false));
  if (rows.length > 1) rows.push(row("all", sum, true));
  return make("div", {},
    make("h3", {}, "Operations"),
    rows.length > 0
      ? table("operations", "Operations by function and outcome", [["function"], ["ok", true], ["failed", true], ["unknown", true], ["all", true]], rows)
      : make("p", { class: "soft" }, "None."),
    make("p", { class: "small soft" }, `Rate: ${work.rate}.`,
      work.achieved !== null && work.achieved < 0.9 ? make("b", {}, " The requested rate was not reached: clients waited for the faults, the target or this machine.") : null));
}

function faultsTable(work) {
  const rows = work.faults.map((fault) => make("tr", {}, make("th", { scope: "row" }, fault.name),
    [fault.planned, fault.took, fault.skipped, fault.uncertain, fault.healed].map(number), make("td", {}, fault.hit || "–")));
  return make("div", {},
    make("h3", {}, "Faults"),
    rows.length > 0
      ? table("counts", "Faults by name", [["fault"], ["planned", true], ["injected", true], ["skipped", true], ["unconfirmed", true], ["healed", true], ["nodes hit, by role"]], rows)
      : make("p", { class: "soft" }, "None."));
}

function checkView(check) {
  const parts = [];
  if (check.keys > 0) parts.push(`${counted(check.keys, "key")} checked${check.configurations > 0 ? `, ${counted(check.configurations, "state")} searched` : ""}`);
  if (check.anomalies > 0) parts.push(`${counted(check.anomalies, "violation")} explained`);
  const open = check.open_keys.map(([key, verdict, events]) => make("li", {}, `key ${key}: ${verdict}${verdict === "invalid" ? (events > 0 ? `, first violated after ${counted(events, "event")} of the whole history` : "") : `; no violation in the first ${counted(events, "event")}`}`));
  if (check.open_keys_left_out > 0) open.push(make("li", {}, `and ${counted(check.open_keys_left_out, "more key")}`));
  return make("div", { class: "check" },
    make("h4", {}, chip(check.verdict, check.word), check.model && check.model !== check.checker ? `${check.checker} (${check.model})` : check.checker),
    make("p", {}, check.reason),
    parts.length > 0 && make("p", { class: "small soft" }, `${parts.join("; ")}.`),
    open.length > 0 && make("ul", {}, open),
    check.assumptions.length > 0 && make("div", { class: "small soft" }, "Assumptions:", make("ul", {}, check.assumptions.map((text) => make("li", {}, text)))));
}

function workView(work, passed) {
  return make("section", { "aria-labelledby": "work" },
    make("h2", { id: "work" }, "Operations, faults and checks"),
    make("div", { class: "tables" }, operationsTable(work), faultsTable(work)),
    Boolean(work.snapshots) && make("p", {}, `Snapshots: ${work.snapshots}.`),
    work.not_exercised.length > 0
      ? make("div", { class: "missing not-exercised" }, make("h3", {}, "Not tested"), make("ul", {}, work.not_exercised.map((text) => make("li", {}, text))))
      : passed && (work.achieved !== null || work.faults.length > 0) && make("p", { class: "small soft" }, "The run did enough work for a pass."),
    make("h3", { class: "spaced" }, "Checks"),
    make("div", { class: "checks" }, work.checks.length > 0 ? work.checks.map(checkView) : make("p", { class: "soft" }, "No checks ran.")));
}

function faultEvents(faults) {
  const rows = faults.rows.map((row) => make("tr", {},
    make("td", { class: "number" }, clock(row.time)), make("td", { class: "number" }, row.id), make("th", { scope: "row" }, row.name),
    make("td", {}, row.phase), make("td", {}, row.outcome ? make("span", { class: `chip ${{ confirmed: "valid", skipped: "not-exercised", unconfirmed: "unknown" }[row.outcome]}` }, row.outcome) : ""),
    make("td", {}, row.what), make("td", {}, row.nodes.join(", ")), make("td", { class: "mono" }, row.links), make("td", { class: "evidence" }, row.evidence)));
  return make("section", { "aria-labelledby": "probes" },
    make("h2", { id: "probes" }, "Faults and their probes"),
    make("p", { class: "lead" }, "After each injection and each healing, a probe checks that it worked."),
    table("events", "Fault events", [["time, s", true], ["no.", true], ["fault"], ["phase"], ["result"], ["details"], ["nodes"], ["links"], ["what the probe saw"]], rows),
    faults.left_out > 0 && make("p", { class: "small soft" }, `${whole(faults.left_out)} more are in faults.jsonl.`));
}

function repeatView(command) {
  const code = make("code", { tabindex: 0, "aria-label": "The command that repeats the run" }, command);
  const button = make("button", { type: "button" }, "Copy");
  const select = () => {
    const range = document.createRange();
    range.selectNodeContents(code);
    const selection = getSelection();
    selection.removeAllRanges();
    selection.addRange(range);
  };
  button.addEventListener("click", async () => {
    select();
    try {
      await navigator.clipboard.writeText(command);
      button.textContent = "Copied";
    } catch {
      // A file opened from disk may have no access to the clipboard, so the text is selected for copying.
      button.textContent = document.execCommand("copy") ? "Copied" : "Press Ctrl+C";
    }
    setTimeout(() => { button.textContent = "Copy"; }, 1500);
  });
  return make("div", { class: "repeat" }, make("span", { class: "soft" }, "Reproduce:"), code, button);
}

function factsView(page) {
  return make("section", { "aria-labelledby": "facts" },
    make("h2", { id: "facts", tabindex: -1 }, "The run"),
    page.command && repeatView(page.command),
    make("dl", { class: "facts" }, [...(page.figures ?? []).filter(([name]) => page.facts.every((it) => it[0] !== name)), ...page.facts].map(([name, fact]) => [make("dt", {}, name), make("dd", {}, fact)])),
    page.plan && make("details", {}, make("summary", {}, "plan.toml"), make("pre", { class: "log", tabindex: 0 }, page.plan)));
}
