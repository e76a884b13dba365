// Opens report pages in a browser as people do, with hands on the keyboard, and tells what is wrong with them.
//
//     node page.mjs CHROMIUM PAGE...
//
// A page's directory says what it is (`invalid`, `hostile`, `million`, ...). Prints a line for each finding; the exit
// code is 1 if there is any. Figures are printed, not judged: machines differ.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const SIZES = { desktop: { width: 1280, height: 800 }, phone: { width: 390, height: 844 } };
/** A machine may be busy with other tests: only what never comes is a finding. */
const PATIENCE_MS = 300_000;
/** What the first screen must show as the evidence of each kind of run. */
const EVIDENCE = {
  invalid: "#anomaly-box .bar.culprit", traced: ".log-picture .entry.term-1", crash: "pre.quote:has-text('0: flush')",
  exit: "pre.quote:has-text('out of handles')", replicas: "#evidence p:has-text('n2 with the checksum b2')", outage: "#evidence .area-ok",
  refused: "pre.quote:has-text('507 no room left')", valid: ".coverage:has-text('clock-jump')",
};
/** The kinds that only add their evidence to what the others show. */
const ONLY_EVIDENCE = ["exit", "replicas", "refused"];
const [program, ...pages] = process.argv.slice(2);

const findings = [];
const browser = await chromium.launch({ executablePath: program, args: ["--no-sandbox", "--disable-gpu"], timeout: PATIENCE_MS });
for (const path of pages) {
  for (const [size, viewport] of Object.entries(SIZES)) {
    if (size === "desktop" || !ONLY_EVIDENCE.includes(basename(dirname(path)))) await inspect(path, size, viewport);
  }
}
await browser.close();
for (const finding of findings) console.log(`FOUND ${finding}`);
process.exit(findings.length > 0 ? 1 : 0);

/** Only the style sheets know the colour scheme, so one load serves both. */
async function inspect(path, size, viewport) {
  const kind = basename(dirname(path));
  let colorScheme = "dark";
  const where = () => `${kind}, ${size}, ${colorScheme}:`;
  const found = (what) => findings.push(`${where()} ${what}`);
  const context = await browser.newContext({ viewport, colorScheme, reducedMotion: "reduce" });
  context.setDefaultTimeout(PATIENCE_MS);
  const page = await context.newPage();
  const address = pathToFileURL(path).href;
  page.on("console", (message) => { if (["error", "warning"].includes(message.type())) found(`the console says: ${message.text()}`); });
  page.on("pageerror", (error) => found(`the script failed: ${error}`));
  page.on("dialog", (dialog) => { found(`a dialog opened: ${dialog.message()}`); dialog.dismiss(); });
  page.on("request", (request) => { if (request.url().split("#")[0] !== address && !request.url().startsWith("blob:")) found(`it asked for ${request.url()}`); });
  try {
    await page.goto(address);
    // The pages of hunts and nights have no script that must load first.
    const isReport = basename(path) === "report.html";
    if (isReport) await page.waitForSelector("#page[data-read=true]");
    await seen(page, kind, viewport, found);
    await page.evaluate(AXE);
    await accessible(page, found);
    colorScheme = "light";
    await page.emulateMedia({ colorScheme });
    await seen(page, kind, viewport, found);
    if (size === "desktop" && kind in EVIDENCE) await oneScreen(page, kind, viewport, found);
    if (kind === "traced") await replicatedLog(page, found);
    else if (size === "desktop" && isReport && !ONLY_EVIDENCE.includes(kind)) await keyboard(page, kind, found);
    if (size === "desktop" && kind === "invalid") await linked(context, address, found);
    if (size === "desktop" && kind === "traced") await addresses(context, address, found);
    if (kind === "million") await figures(page, where());
    await accessible(page, found);
    if (kind === "invalid") await tabs(page, viewport, found);
  } catch (error) {
    found(String(error));
  }
  await context.close();
}

/** Waits for a condition in the page. By default Playwright looks once in each frame, and so never again if no frame comes. */
function until(page, condition, argument) {
  return page.waitForFunction(condition, argument, { polling: 50 }).catch((error) => { throw new Error(`${condition}: ${error}`); });
}

/** What is looked for is in the first view, and nothing is pushed out of the window. */
async function seen(page, kind, viewport, found) {
  const overflow = await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
  if (overflow > 0) found(`it is ${overflow} pixels wider than the window`);
  // Rows are drawn when the browser gives a frame, which takes long on a busy machine.
  const filled = () => [...document.querySelectorAll(".list")].filter((list) => list.clientHeight > 0 && list.getAttribute("aria-rowcount") !== "1").every((list) => list.querySelector(".rows .row:not([hidden])"));
  if (kind !== "harness-failure") await until(page, filled).catch(() => found("a list stays empty"));
  const told = await page.evaluate(() => ({
    images: document.querySelectorAll("img, iframe, object, embed").length,
    unread: document.querySelector("main").textContent.includes("can't be shown"),
  }));
  if (told.images > 0) found("an element came from data");
  if (told.unread) found("something could not be read");
  if (!["invalid", "hostile", "crowded", "untimed"].includes(kind) || !await page.locator("#evidence").isVisible()) return;
  const box = await page.locator("#anomaly-box").boundingBox();
  const bar = await page.locator("#anomaly-box .bar.culprit").first().boundingBox();
  if (!box || !bar) { found("the anomaly is not drawn"); return; }
  // On a phone the story alone fills most of the view: the drawing has to begin in it.
  const bottom = viewport.width > 600 ? bar.y + bar.height : box.y;
  if (kind === "invalid" && bottom > viewport.height) found(`the anomaly is not in the first view: it is at ${Math.round(bottom)}`);
  if (bar.x + bar.width > box.x + box.width + 1) found("the contradiction is outside of its box");
}

/** What happened, the whole run, the evidence and the steps are all in view, and the arrow keys move the cursor at once. */
async function oneScreen(page, kind, viewport, found) {
  for (const part of ["#headline", "#time svg .pinned", EVIDENCE[kind], "#steps .row.active", ...(["valid", "refused"].includes(kind) ? [] : [".findings [aria-pressed=true]"])]) {
    const isInView = await page.locator(part).first().evaluate((element) => new Promise((done) => {
      new IntersectionObserver(([entry]) => done(entry.isIntersecting && entry.intersectionRatio > 0.99)).observe(element);
    }));
    if (!isInView) found(`${part} is not in view`);
  }
  if (await page.evaluate(() => document.documentElement.scrollHeight) > viewport.height) found("the page scrolls");
  if ((await page.locator("#steps input").boundingBox()).width < 150) found("the search field is too narrow for a few words");
  const step = await page.locator("#steps .row.active").textContent();
  if (kind === "invalid" && !step.includes("read x=900007")) found(`the page opens on a step that is not the wrong read: ${step}`);
  const cursor = () => page.evaluate(() => `${shared.state.moment} ${shared.state.line} ${document.querySelector("#steps .list").getAttribute("aria-activedescendant")}`);
  const before = await cursor();
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("ArrowLeft");
  if (await cursor() === before) found("the arrow keys don't step");
  await page.evaluate(() => { location.hash = ""; });
  await until(page, (before) => before.startsWith(`${shared.state.moment} ${shared.state.line}`), before);
}

function openTab(page, name) {
  return page.locator(".tabs button", { hasText: name }).click();
}

async function tabs(page, viewport, found) {
  for (const name of await page.locator(".tabs button").allTextContents()) {
    await openTab(page, name);
    await seen(page, name, viewport, found);
    await accessible(page, found);
  }
}

/** Everything can be reached and used without a mouse. */
async function keyboard(page, kind, found) {
  const reached = new Set();
  await page.evaluate(() => document.body.focus());
  for (let i = 0; i < 400; i += 1) {
    await page.keyboard.press("Tab");
    const now = await page.evaluate(() => {
      const element = document.activeElement;
      const place = element.closest(".repeat, #anomaly-box, .attempt, .list, .fields, header, section");
      return { end: element === document.body, what: element.getAttribute("aria-label") || element.textContent.slice(0, 40), place: place ? place.id || place.getAttribute("class") || place.getAttribute("aria-labelledby") || place.localName : "" };
    });
    if (now.end) break;
    reached.add(now.place).add(now.what);
  }
  const expected = ["harness-failure", "untimed"].includes(kind) ? [] : ["Zoom in on the timeline", "Next step", "Plan"];
  if (kind === "invalid") expected.push("anomaly-box", "Attempts", "Show 5 other clients");
  for (const what of expected) if (![...reached].some((one) => one.startsWith(what))) found(`Tab does not reach “${what}”`);
  if (kind === "invalid") await steps(page, found);
  if (!["harness-failure", "untimed"].includes(kind)) await moments(page, found);
  if (kind !== "harness-failure") await lists(page, found);
}

/** A link to an operation opens the page at that operation. */
async function linked(context, address, found) {
  const page = await context.newPage();
  await page.goto(`${address}#op=500`);
  const active = "[role=grid][data-searches][aria-activedescendant]";
  await page.waitForSelector(active);
  const row = await page.locator(active).evaluate((grid) => document.getElementById(grid.getAttribute("aria-activedescendant")).getAttribute("aria-rowindex"));
  if (row !== "502") found(`the link to operation 500 opens row ${row}`);
  await openTab(page, "Evidence");
  await page.locator("#anomaly-box g.operation[tabindex]").last().press("Enter");
  await page.locator("#steps input").fill("read stale");
  const shown = async () => `${await page.locator("#steps form span").textContent()}, ${await page.locator(".strip .readout b").textContent()}`;
  const before = await shown();
  if (!/^[1-9]/.test(before)) found(`two words find nothing: ${before}`);
  await page.reload();
  await page.waitForSelector("#page[data-read=true]");
  if (await shown() !== before) found(`the link loses the cursor or the search: ${await shown()}`);
  await page.close();
}

/** All of the view that an address must restore. */
function view(page) {
  return page.evaluate(() => {
    const shown = (selector) => [...document.querySelectorAll(selector)].filter((it) => it.offsetParent).map((it) => it.value || it.textContent);
    const parts = [".findings [aria-pressed=true]", ".tabs [aria-pressed=true]", "#steps .row.active", "#steps select", "#steps input", ".panel .row.active", ".panel .detail", ".fields input"];
    // An address has whole microseconds.
    return JSON.stringify([shared.state.moment.toFixed(6), shared.state.line, shared.isWhole(), ...parts.map(shown)]);
  });
}

/** Each view has an address that restores it, and Back returns through the views in turn. */
async function addresses(context, address, found) {
  const [page, other] = [await context.newPage(), await context.newPage()];
  page.on("pageerror", (error) => found(`the script failed: ${error}`));
  const open = async (tab, url) => {
    await tab.goto("about:blank");
    await tab.goto(url);
    await tab.waitForSelector("#page[data-read=true]");
  };
  /** Lists are drawn when the browser gives a frame. */
  const settled = async (tab) => {
    await tab.bringToFront();
    await tab.evaluate(() => new Promise((done) => { requestAnimationFrame(() => requestAnimationFrame(done)); }));
    return view(tab);
  };
  const restored = async (name) => {
    const expected = await settled(page);
    await open(other, page.url());
    const shown = await settled(other);
    if (shown !== expected) found(`the address of ${name} opens ${shown} instead of ${expected}`);
    await page.bringToFront();
    return expected;
  };
  await open(page, address);
  const views = [await restored("the first view")];
  await page.locator(".findings button", { hasText: "Stale read" }).click();
  views.push(await restored("a finding"));
  await page.getByText("All operations on this key").click();
  const ofKey = await restored("the operations on a key");
  if (!(await page.locator(".panel .row.active").textContent()).includes("900007")) found(`the operations on the key don't open at the wrong read: ${ofKey}`);
  await page.locator(".panel .row.active + .row").click();
  await page.getByText("Link to this operation").click();
  views.push(await restored("an operation"));
  if (!views.at(-1).includes("Stale read")) found("the link to an operation leaves its finding");
  await openTab(page, "Faults");
  for (const expected of views.reverse()) {
    await page.goBack();
    const shown = await settled(page);
    if (shown !== expected) found(`Back leads to ${shown} instead of ${expected}`);
  }

  await page.getByLabel("Show", { exact: true }).selectOption("logs");
  await page.locator("#steps .list").press("Home");
  for (const line of ["the first log line", "the second log line", "the third log line"]) {
    await restored(line);
    await page.locator("#steps .list").press("ArrowDown");
  }
  const menu = page.locator("#steps").getByLabel("Node");
  await menu.selectOption("n3");
  const before = page.url();
  await menu.press("ArrowRight");
  if (await menu.inputValue() !== "n3" || page.url() === before) found("in the menu of nodes, the arrow keys don't step");
  await Promise.all([page.close(), other.close()]);
}

/** The page opens at the broken invariant. Keys, the evidence, the findings, the cursor and a link move the picture. */
async function replicatedLog(page, found) {
  const picture = page.locator(".log-picture");
  const expect = async (when, line, terms) => {
    const last = await picture.locator("tbody tr").evaluateAll((rows) => rows.slice(0, 3).map((row) => row.querySelector("td:last-child .entry").textContent));
    const shown = `${await page.evaluate(() => shared.state.line)} ${last}`;
    if (shown !== `${line} ${terms}`) found(`${when}, the line and the terms of the last entry are ${shown}`);
  };
  await expect("at first", 10, "2,2,");
  if (!(await page.locator("#steps .row.active").textContent()).includes("breaks leader-completeness")) found("the invariant's event is not the present step");
  await page.keyboard.press("ArrowRight");
  await expect("after a step", 11, "2,3,");
  if (await picture.locator(".touched").count() !== 1) found("the entry that has changed is not marked");
  await page.locator(".log-evidence button", { hasText: "line 7" }).click();
  await page.reload();
  await page.waitForSelector("#page[data-read=true]");
  await page.evaluate(AXE);
  await expect("after a reload", 7, "2,2,");
  await page.locator(".findings button", { hasText: "Stale read" }).click();
  await page.locator(".log-evidence button", { hasText: "line 5" }).click();
  await expect("at the write", 5, "2,,");
  if (await picture.locator("td.followed").count() === 0) found("the write is not followed");
  await page.evaluate(() => shared.setMoment(1, "time"));
  await expect("with the cursor before the write", null, ",,");
}

async function steps(page, found) {
  const marks = () => page.locator("#anomaly-box .badge-step").count();
  await page.locator("summary", { hasText: "Attempts" }).press("Enter");
  await page.waitForSelector("#anomaly-box .badge-step");
  const all = await marks();
  if (all !== 4) found(`${all} marks stand for three steps and the place where the attempt is stuck`);
  await page.locator("[data-move=back]").focus();
  await page.keyboard.press("Enter");
  if (await marks() >= all) found("a step back shows no fewer steps");
  await page.keyboard.press("Enter");
  await page.locator("[data-move=next]").focus();
  await page.keyboard.press("Enter");
  const width = () => page.locator("#anomaly-box svg").evaluate((svg) => svg.getBoundingClientRect().width);
  const before = await width();
  await page.locator("#anomaly-box").focus();
  await page.keyboard.press("+");
  if (await width() <= before) found("plus does not zoom the drawing");
  await page.keyboard.press("0");
  if (await width() !== before) found("0 does not show all of the drawing");
  await page.locator("#anomaly-box g.operation[tabindex]").first().focus();
  await page.keyboard.press("Enter");
  if (await page.locator(".chosen-operation button").count() === 0) found("an operation that is chosen tells nothing");
}

async function moments(page, found) {
  await page.locator("[aria-label='Zoom in on the timeline']").press("Enter");
  if (await page.evaluate(() => shared.isWhole())) found("the time axis does not zoom");
  await page.locator("[aria-label='Whole run']").press("Enter");
  await until(page, () => shared.isWhole());
  await page.locator("#time .lanes").click({ position: { x: 600, y: 3 } });
  const hash = await page.evaluate(() => location.hash);
  if (!/[#&]t=\d/.test(hash)) found(`the moment has no link: ${hash}`);
  const half = await page.evaluate(() => shared.state.end / 2);
  await page.evaluate((time) => { location.hash = `#t=${time}`; }, half);
  await until(page, (time) => Math.abs(shared.state.moment - time) < 1e-6, half);
}

async function lists(page, found) {
  await openTab(page, "Operations");
  const list = page.locator("#history").locator("xpath=ancestor::section").locator("[role=grid]");
  await list.focus();
  await page.keyboard.press("End");
  const [active, count] = await list.evaluate((grid) => [document.getElementById(grid.getAttribute("aria-activedescendant"))?.getAttribute("aria-rowindex"), grid.getAttribute("aria-rowcount")]);
  if (active !== count) found(`End goes to row ${active} of ${count}`);
  await page.keyboard.press("Enter");
  if (!(await page.locator(".detail").textContent()).includes("client")) found("an operation of the list tells nothing");
  await page.locator("#history").locator("xpath=ancestor::section").locator("select").first().selectOption({ index: 1 });
  await until(page, () => Number(document.querySelector("[role=grid][data-searches]").dataset.searches) > 1);
  const rows = Number(await list.getAttribute("aria-rowcount"));
  if (rows < 2 || rows > Number(count)) found(`${rows - 1} operations of one kind`);
}

/** How it feels at a million operations. */
async function figures(page, where) {
  const root = page.locator("#page");
  const paint = await page.evaluate(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime);
  await openTab(page, "Evidence");
  const step = await page.evaluate(() => Math.max(...Array.from({ length: 40 }, (_, i) => {
    const began = performance.now();
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key: i < 20 ? "ArrowLeft" : "ArrowRight", bubbles: true }));
    return document.body.offsetHeight && performance.now() - began;
  })));
  await openTab(page, "Operations");
  const list = page.locator("[role=grid][data-searches]");
  await list.scrollIntoViewIfNeeded();
  await list.hover();
  const frames = page.evaluate(() => new Promise((done) => {
    const times = [];
    const step = (now) => { times.push(now); if (times.length < 120) requestAnimationFrame(step); else done(times.slice(1).map((time, i) => time - times[i])); };
    requestAnimationFrame(step);
  }));
  for (let i = 0; i < 40; i += 1) await page.mouse.wheel(0, 400);
  const gaps = (await frames).sort((a, b) => a - b);
  const searches = Number(await list.getAttribute("data-searches"));
  await page.locator(".field-text input").first().fill("99");
  await until(page, (before) => Number(document.querySelector("[role=grid][data-searches]").dataset.searches) > before, searches);
  const figure = (value) => `${Number(value).toFixed(0)} ms`;
  console.log(`FIGURES ${where} first paint ${figure(paint)}, drawn in ${figure(await root.getAttribute("data-ready-ms"))}, with its steps after ${figure(await root.getAttribute("data-steps-ms"))}, the longest step ${figure(step)}, all operations read after ${figure(await root.getAttribute("data-read-ms"))}, `
    + `scroll: a frame takes ${figure(gaps[60])} (median), ${figure(gaps[gaps.length - 1])} (longest), text search of all ${figure(await list.getAttribute("data-search-ms"))}`);
}

async function accessible(page, found) {
  const violations = await page.evaluate(async () => (await axe.run(document, { resultTypes: ["violations"] })).violations);
  for (const { id, impact, nodes } of violations) {
    found(`axe: ${id} (${impact}): ${nodes.slice(0, 2).map((node) => `${node.html.slice(0, 160)} ${node.any[0]?.message || node.failureSummary || ""}`).join(" | ")}`);
  }
}
