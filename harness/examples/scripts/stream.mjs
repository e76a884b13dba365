// The model of stream.py, in the bare protocol (docs/reference/script-protocol.md).
import { createInterface } from "node:readline";

/** The next state, and the result that the operation must have. */
function step(state, { f, value }) {
  if (f === "fence") return [{ ...state, token: Math.max(state.token, value) }];
  if (f === "tail") return [state, [state.length, state.last]];
  if (value.token < state.token) return [state, "fenced"];
  return [{ ...state, length: state.length + 1, last: value.record }, state.length];
}

function answer({ request, state, operation }) {
  if (request === "hello") return { model: { read_only: ["tail"] } };
  if (request === "init") return { states: [{ token: 0, length: 0, last: null }] };
  const [next, result] = step(state, operation);
  const [expected, got] = [JSON.stringify(result), JSON.stringify(operation.result)];
  const isWrong = operation.outcome === "ok" && expected !== undefined && got !== expected;
  return isWrong ? { refusal: `it must return ${expected}` } : { states: [next] };
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  console.log(JSON.stringify({ id: request.id, ...answer(request) }));
}
