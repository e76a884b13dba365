// Draws the logs of all nodes at one moment, as the figures of the Raft paper do.

/**
 * @typedef {[first: number, last: number]} Indexes
 * @typedef {[first: number, last: number, term: number | null]} Stretch
 * @typedef {{
 *   node: string, term: number | null, role: string | null, vote: [number, string] | null, members: string[][] | null,
 *   snapshot: number, log: Stretch[] | null, commit: number | null, applied: number | null, odd?: number[],
 *   trouble?: string, said?: number | null,
 * }} NodeState `said` is the time of the status that its positions are from, if the trace lacks them.
 * @typedef {{followed: number | null, singled: number[], word: string, prefix: string}} Marks
 *   The index to shade, those not to fold, what the protocol calls a term, and what stands before its number.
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
    [state.commit, state.applied, ...(state.odd ?? [])].forEach(single);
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

/** @type {(state: NodeState, column: Indexes, terms: number[], prefix: string) => HTMLElement} */
function entryBox(state, [first, last], allTerms, prefix) {
  const kind = first < last ? "entry folded" : "entry";
  if (last <= state.snapshot) return make("span", { class: `${kind} in-snapshot`, title: "in the snapshot" }, "S");
  const terms = stretchesOf(state).filter((it) => it[0] <= last && it[1] >= first).map((it) => it[2]);
  if (terms.length === 0) return make("span", { class: "entry absent" });
  // By rank, so that neighbours differ however far apart their terms are.
  const colour = terms.length === 1 && terms[0] !== null ? `term-${allTerms.indexOf(terms[0]) % TERM_COLOURS}` : "";
  const isOpen = last > Math.max(state.commit ?? 0, state.applied ?? 0);
  const label = (terms.length > 1 ? [terms[0], terms.at(-1)] : terms).map((it) => (it === null ? "·" : prefix + it)).join("…");
  const isOdd = state.odd?.includes(first);
  return make("span", { class: `${kind} ${isOdd ? "odd" : colour} ${isOpen ? "uncommitted" : ""}` }, label, isOdd && " ≠");
}

/** @type {(state: NodeState, change: NodeState[] | undefined, marks: Marks) => HTMLElement} */
function nodeHead(state, change, { word, prefix }) {
  /** @type {((it: NodeState) => string | null | false)[]} */
  const facts = [
    ({ term }) => term !== null && `${word} ${prefix}${term}`,
    ({ vote, term }) => vote && (vote[1] === "" ? "no stored vote" : `voted for ${vote[1]}${vote[0] === term ? "" : ` in ${prefix}${vote[0]}`}`),
    ({ members }) => members && `members ${members.map((it) => it.join(" ")).join(" + ")}`,
  ];
  /** @type {(fact: (it: NodeState) => unknown, kind?: string | false) => unknown} */
  const show = (fact, kind) => fact(state) && [make("span", { class: `${kind || ""} ${change && fact(change[0]) !== fact(change[1]) ? "changed" : ""}` }, fact(state)), " "];
  return make("th", { scope: "row" },
    make("b", {}, state.node), " ", state.trouble && [make("span", { class: "trouble" }, state.trouble), " "],
    show((it) => it.role, state.role === "leader" && "leads"), show(facts[0]),
    make("div", {}, show(facts[1]), show(facts[2]), typeof state.said === "number" && make("span", {}, `position as of ${clock(state.said)} s`)));
}

/**
 * @param {NodeState[]} states
 * @param {{node: string, indexes: Indexes | null, change: NodeState[] | undefined} | undefined} event
 *   The one at the cursor, with what the trace shows of its node before and after it.
 * @param {Marks} marks
 */
export function logTable(states, event, marks) {
  const { followed, singled, prefix } = marks;
  const indexes = event?.indexes ?? null;
  const columns = logColumns(states, [...(indexes ?? []), ...singled, followed ?? 0]);
  const terms = [...new Set(states.flatMap((state) => stretchesOf(state).flatMap((it) => it[2] ?? [])))].sort((a, b) => a - b);
  /** @type {(column: Indexes) => string} */
  const kindOf = ([first]) => {
    const differs = new Set(states.filter((it) => first > it.snapshot).map((it) => termAt(it, first) ?? (it.log ? 0 : undefined)).filter((it) => it !== undefined)).size > 1;
    return first === followed ? "followed" : differs ? "differs" : "";
  };
  /** @type {(state: NodeState, column: Indexes) => HTMLElement} */
  const cell = (state, [first, last]) => {
    const [before, after] = (state.node === event?.node && event.change) || [];
    const isTouched = state.node === event?.node && indexes !== null && first >= indexes[0] && last <= indexes[1];
    const isChanged = before?.log && state.log && first > state.snapshot && termAt(before, first) !== termAt(state, first);
    /** @type {(name: "commit" | "applied", sign: string) => unknown} */
    const pointer = (name, sign) => state[name] === last && make("span", { title: name, class: before && before[name] !== after[name] && "changed" }, sign);
    return make("td", { class: `${isTouched || isChanged ? "touched" : ""} ${first === followed ? "followed" : ""}` },
      entryBox(state, [first, last], terms, prefix), make("span", { class: "pointer" }, pointer("commit", "▲"), pointer("applied", "△")));
  };
  return make("table", { class: "log-table" },
    make("thead", {}, make("tr", {}, make("th", { scope: "col" }, "index"),
      columns.map(([first, last]) => make("th", { scope: "col", class: kindOf([first, last]) }, first < last ? `${first}–${last}` : first)))),
    make("tbody", {}, states.map((it) => make("tr", { class: `${it.node === event?.node ? "acting" : ""} ${it.trouble === "down" ? "is-down" : ""}` },
      nodeHead(it, it.node === event?.node ? event.change : undefined, marks), columns.map((column) => cell(it, column))))));
}
