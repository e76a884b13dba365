// What the modules use of the parts of the script that are no modules.

declare function make<K extends keyof HTMLElementTagNameMap>(tag: K, attributes: object, ...children: unknown[]): HTMLElementTagNameMap[K];
declare function draw(tag: string, attributes: object, ...children: unknown[]): SVGElement;
declare function visible(text: string): string;
declare function counted(count: number, noun: string): string;
declare function processName(process: number): string;
declare function whole(count: number): string;
declare function clock(seconds: number): string;
declare function clamp(value: number, low: number, high: number): number;
declare function fit(text: string, room: number, size: number, weight?: number): string;
declare function inflateJson(base64: string): Promise<any>;
declare function nameOf(names: string[], place: number): string;
declare function actText(operations: Operations, row: number): string;
declare function longList(options: {
  label: string;
  heads: string[][];
  fill: (cells: HTMLElement[], row: number) => string;
  choose: (row: number) => void;
}): { view: HTMLElement; setCount(count: number): void; show(row: number): void; render(): void };

/** In columns. The outcomes are ok, failed, unknown and never ended. */
type Operations = Record<"begin" | "end" | "outcome" | "process" | "f" | "key" | "node", ArrayLike<number>> & {
  count: number;
  ids: ArrayLike<number> | null;
  lists: Record<"f" | "key" | "node", string[]>;
  meta: { one_in: number };
};
