// A key-value server with copies: PUT /kv/KEY stores a value, GET /kv/KEY answers it.
//
// Node 1 is the primary. It alone takes writes, keeps them in a file, and sends them to the copies.
// (It survives being killed, but not a power cut: it never calls fsync.)

import { appendFileSync, readFileSync } from "node:fs";
import { createServer, request } from "node:http";

const [number, address, peerAddress, cluster, data] = process.argv.slice(2);
const isPrimary = number === "1";
const copies = cluster.split(",").slice(1);

// THE BUG: every node answers reads, though a copy misses writes while it is down or cut off.
const answersReads = true; // The cure: const answersReads = isPrimary;

const values = new Map(); // key: { version, value }
const file = `${data}/writes`;

// A write has a version, a key and a value. One that is older than the stored version is ignored.
function remember({ version, key, value }) {
  if (version > (values.get(key)?.version ?? 0)) values.set(key, { version, value });
}

function store(write) {
  appendFileSync(file, JSON.stringify(write) + "\n");
  remember(write);
}

function send(copy, write) {
  return new Promise((done) => {
    const sent = request(`http://${copy}/copy`, { method: "PUT", timeout: 200 }, (answer) => answer.resume());
    sent.on("timeout", () => sent.destroy());
    sent.on("error", () => {}); // the copy misses this write
    sent.on("close", done);
    sent.end(JSON.stringify(write));
  });
}

// Returns a status and a body.
async function answer(method, path, body) {
  const key = path.replace("/kv/", "");
  if (method === "GET") {
    if (!answersReads) return [421, "only the primary answers reads"];
    const found = values.get(key);
    return found ? [200, found.value] : [404, ""];
  }
  if (path === "/copy") {
    store(JSON.parse(body));
    return [200, ""];
  }
  if (!isPrimary) return [421, "only the primary takes writes"];
  const write = { version: (values.get(key)?.version ?? 0) + 1, key, value: body };
  store(write);
  await Promise.all(copies.map((copy) => send(copy, write)));
  return [200, ""];
}

appendFileSync(file, ""); // so that it is there
for (const line of readFileSync(file, "utf8").split("\n")) {
  if (line) remember(JSON.parse(line));
}
for (const listen of [peerAddress, address]) {
  const [host, port] = listen.split(":");
  const server = createServer(async (asked, response) => {
    let body = "";
    for await (const part of asked) body += part;
    const [status, text] = await answer(asked.method, asked.url, body);
    response.statusCode = status;
    response.end(text);
  });
  server.listen(Number(port), host);
}
