// Draws the logs of all nodes at one moment, as the figures of the Raft paper do.

/**
 * @typedef {[first: number, last: number]} Indexes
 * @typedef {[first: number, last: number, term: number | null]} Stretch
 * @typedef {{
 *   node: string, term: number | null, role: string | null, vote: [number, string] | null, members: string[][] | null,
 *   snapshot: number, log: Stretch[] | null, commit: number | null, applied: number | null,
 * }} NodeState
 */

/** Where all logs are equal, only so many of the latest changes of term are drawn. */
const EQUAL_TERMS_SHOWN = 4;
/** So many entries at the end of the longest log are never folded. */
const LAST_ENTRIES_SHOWN = 4;
const TERM_COLOURS = 6;

/**
 * Without a stored log, a node is known to have come as far as its positions say.
 * @type {(state: NodeState) => Stretch[]}
 */
function stretchesOf({ log, snapshot, commit, applied }) {
  const known = Math.max(commit ?? 0, applied ?? 0);
  return log ?? (known > snapshot ? [[snapshot + 1, known, null]] : []);
}

/** @type {(state: NodeState, index: number) => number | null | undefined} */
const termAt = (state, index) => stretchesOf(state).find(([first, last]) => first <= index && index <= last)?.[2];

/**
 * Within a column, nothing tells the entries of a node apart but terms on which all nodes agree.
 * @type {(states: NodeState[], singled: number[]) => Indexes[]}
 */
function logColumns(states, singled) {
  const starts = new Set([1]);
  /** @type {Set<number>} */
  const agreed = new Set();
  /** @param {number | null} index */
  const single = (index) => index && starts.add(index).add(index + 1);
  /** @param {number} index */
  const isAgreed = (index) => new Set(states.map((it) => termAt(it, index)).filter((it) => it !== undefined)).size === 1;
  singled.forEach(single);
  for (const state of states) {
    [state.commit, state.applied].forEach(single);
    starts.add(state.snapshot + 1);
    stretchesOf(state).forEach(([first, last], i, all) => {
      (all[i - 1]?.[1] === first - 1 && isAgreed(first - 1) && isAgreed(first) ? agreed : starts).add(first);
      if (all[i + 1]?.[0] !== last + 1) single(last);
    });
  }
  /** @param {Set<number>} numbers */
  const sorted = (numbers) => [...numbers].sort((a, b) => a - b);
  sorted(agreed).slice(-EQUAL_TERMS_SHOWN).forEach((it) => starts.add(it));
  const end = Math.max(...starts);
  for (let back = 1; back <= LAST_ENTRIES_SHOWN; back += 1) starts.add(Math.max(1, end - back));
  return sorted(starts).flatMap((first, i, all) => {
    const last = all[i + 1] - 1;
    // Two entries take no more room than their fold.
    return /** @type {Indexes[]} */ (i + 1 === all.length ? [] : last === first + 1 ? [[first, first], [last, last]] : [[first, last]]);
  });
}

/** @type {(state: NodeState, column: Indexes) => HTMLElement} */
function entryBox(state, [first, last]) {
  const kind = first < last ? "entry folded" : "entry";
  if (last <= state.snapshot) return make("span", { class: `${kind} in-snapshot`, title: "in the snapshot" }, "S");
  const terms = stretchesOf(state).filter((it) => it[0] <= last && it[1] >= first).map((it) => it[2]);
  if (terms.length === 0) return make("span", { class: "entry absent" });
  const colour = terms.length === 1 && terms[0] !== null ? `term-${terms[0] % TERM_COLOURS}` : "";
  const isOpen = last > Math.max(state.commit ?? 0, state.applied ?? 0);
  const label = (terms.length > 1 ? [terms[0], terms.at(-1)] : terms).map((it) => it ?? "·").join("…");
  return make("span", { class: `${kind} ${colour} ${isOpen ? "uncommitted" : ""}` }, label);
}

/** @type {(state: NodeState, word: string) => HTMLElement} */
function nodeHead({ node, term, role, vote, members }, word) {
  const voted = vote && (vote[1] === "" ? "no stored vote" : `voted for ${vote[1]}${vote[0] === term ? "" : ` in ${vote[0]}`}`);
  return make("th", { scope: "row" },
    make("b", {}, node), " ", make("span", { class: role === "leader" ? "leads" : "" }, role),
    make("div", {}, [term !== null && `${word} ${term}`, voted].filter(Boolean).join(", ")),
    members && make("div", {}, `members ${members.map((it) => it.join(" ")).join(" + ")}`));
}

/**
 * @param {NodeState[]} states
 * @param {{node: string, indexes: Indexes | null}} event Its entries are outlined.
 * @param {number | null} followed This index is shaded.
 * @param {string} word What the protocol calls a term.
 */
export function logTable(states, { node, indexes }, followed, word) {
  const columns = logColumns(states, [...(indexes ?? []), followed ?? 0]);
  /** @type {(state: NodeState, column: Indexes) => HTMLElement} */
  const cell = (state, [first, last]) => {
    const isTouched = state.node === node && indexes !== null && first >= indexes[0] && last <= indexes[1];
    return make("td", { class: `${isTouched ? "touched" : ""} ${first === followed ? "followed" : ""}` },
      entryBox(state, [first, last]),
      make("span", { class: "pointer" }, state.commit === last && "commit"),
      make("span", { class: "pointer" }, state.applied === last && "applied"));
  };
  return make("table", { class: "log-table" },
    make("thead", {}, make("tr", {}, make("th", { scope: "col" }, "index"),
      columns.map(([first, last]) => make("th", { scope: "col", class: first === followed && "followed" }, first < last ? `${first}–${last}` : first)))),
    make("tbody", {}, states.map((it) => make("tr", { class: it.node === node && "acting" }, nodeHead(it, word), columns.map((column) => cell(it, column))))));
}
