// What all parts of the page share: the time range, the cursor, and the address that restores them.

/** @typedef {"stretch" | "moment" | "operation" | "key" | "finding" | "reveal" | "address"} Change */

/** Many events of a trace have the same time, so the cursor may be at a `line` of it, too. */
const selection = { from: 0, to: 0, end: 0, moment: /** @type {number | null} */ (null), line: /** @type {number | null} */ (null) };
/** @type {Record<Change, Function[]>} */
const selectionListeners = { stretch: [], moment: [], operation: [], key: [], finding: [], reveal: [], address: [] };
let linked = new URLSearchParams(location.hash.slice(1));
/** While the page follows its address, it must not change it. And the next change after `leaveView` gets an entry in the history. */
let [isFollowing, isLeaving] = [false, false];

/** @type {(change: Change, ...what: unknown[]) => void} */
const announce = (change, ...what) => selectionListeners[change].forEach((listener) => listener(...what));
/** @type {(seconds: number) => number} */
const toMicroseconds = (seconds) => Number(seconds.toFixed(6));

/** @type {(values: Record<string, string | number>) => URLSearchParams} The address with these values, and without the empty ones. */
function linkedWith(values) {
  const changed = new URLSearchParams(linked);
  for (const [name, value] of Object.entries(values)) {
    if (value === "") changed.delete(name);
    else changed.set(name, String(value));
  }
  return changed;
}

export const shared = {
  state: selection,
  /** @type {(change: Change, listener: (what: any, source?: string) => void) => unknown} */
  on: (change, listener) => selectionListeners[change].push(listener),
  /** @param {number} end */
  start: (end) => Object.assign(selection, { from: 0, to: end, end }),
  isWhole: () => selection.from <= 0 && selection.to >= selection.end,

  /**
   * Puts values into the address, and takes empty ones out.
   * @param {Record<string, string | number>} values
   */
  link(values) {
    const changed = linkedWith(values);
    if (isFollowing || String(changed) === String(linked)) return;
    linked = changed;
    try {
      history[isLeaving ? "pushState" : "replaceState"](null, "", `#${linked}`);
    } catch {
      // Where the page may not change its address, it does without.
    }
    isLeaving = false;
  },

  /** @type {(values: Record<string, string | number>) => string} The address of the present view, with these changes. */
  address: (values) => `#${linkedWith(values)}`,
  /** @param {string} name */
  linked: (name) => linked.get(name) ?? "",

  /** Whatever the caller changes next is another view, from which the browser's Back returns. */
  leaveView() {
    isLeaving = true;
    queueMicrotask(() => { isLeaving = false; });
  },

  /** @type {(from: number, to: number) => void} */
  setStretch(from, to) {
    const length = clamp(to - from, Math.max(selection.end * 1e-6, 0.001), selection.end);
    const start = clamp(from, 0, selection.end - length);
    if (start === selection.from && start + length === selection.to) return;
    Object.assign(selection, { from: start, to: start + length });
    shared.link(shared.isWhole() ? { from: "", to: "" } : { from: toMicroseconds(start), to: toMicroseconds(start + length) });
    announce("stretch");
  },

  /**
   * A factor below one goes nearer.
   * @type {(factor: number, around: number | null) => void}
   */
  zoom(factor, around) {
    const { from, to } = selection;
    const middle = clamp(around ?? (from + to) / 2, from, to);
    shared.setStretch(middle - (middle - from) * factor, middle + (to - middle) * factor);
  },

  /** @type {(time: number, source: string, line?: number | null) => void} */
  setMoment(time, source, line = null) {
    Object.assign(selection, { moment: time, line });
    if (source !== "address" && selection.end > 0 && (time < selection.from || time > selection.to)) {
      const half = (selection.to - selection.from) / 2;
      shared.setStretch(time - half, time + half);
    }
    if (source !== "finding") shared.link({ t: toMicroseconds(time), line: line ?? "", step: "" });
    announce("moment", time, source);
  },

  /** @type {(id: number, source: string) => void} */
  setOperation(id, source) {
    shared.link({ op: id });
    announce("operation", id, source);
  },

  /** @param {import("./banner.mjs").Finding | undefined} finding Nothing if the run has none. */
  setFinding: (finding) => announce("finding", finding),

  /** @param {string} key */
  searchKey: (key) => announce("key", key),

  followAddress() {
    const given = new URLSearchParams(location.hash.slice(1));
    linked = new URLSearchParams(given);
    const [from, to, moment, line, operation] = ["from", "to", "t", "line", "op"].map((name) => Number.parseFloat(given.get(name) ?? ""));
    isFollowing = true;
    announce("address", given);
    if (Number.isFinite(from + to)) shared.setStretch(from, to);
    else shared.setStretch(0, selection.end);
    if (Number.isFinite(moment)) shared.setMoment(moment, "address", Number.isInteger(line) ? line : null);
    if (Number.isInteger(operation)) shared.setOperation(operation, Number.isFinite(moment) || given.has("tab") ? "time" : "address");
    isFollowing = false;
  },
};

/**
 * Brings a part of the page into view, and the keyboard to it.
 * @param {HTMLElement} element
 */
export function goTo(element) {
  announce("reveal", element);
  element.scrollIntoView({ block: "nearest" });
  element.focus({ preventScroll: true });
}

/** Yields to the browser between two pieces of long work. */
export function breathe() {
  return new Promise((resume) => { setTimeout(resume, 0); });
}
