// Live updates, the theme and keyboard shortcuts. Every page also works without this script.
"use strict";

const root = document.documentElement;
const one = (selector) => document.querySelector(selector);
const all = (selector) => [...document.querySelectorAll(selector)];
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// The script runs before the first paint, so the stored theme does not flash.
root.classList.add("js");
try {
  root.dataset.theme = localStorage.getItem("outboxgen-theme") ?? "";
} catch { /* storage is disabled */ }

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (root.dataset.theme || system) === "dark" ? "light" : "dark";
  root.dataset.theme = next === system ? "" : next;
  try {
    localStorage.setItem("outboxgen-theme", root.dataset.theme);
  } catch { /* storage is disabled */ }
}

// show replaces the page's content, keeping the focus and the tables' scroll positions.
function show(page) {
  const focused = one("#content a:focus");
  const offsets = all(".scroll").map((table) => table.scrollLeft);
  one("#content").replaceChildren(...page.querySelector("#content").childNodes);
  all(".scroll").forEach((table, i) => { table.scrollLeft = offsets[i] ?? 0; });
  // A problem can link to the same page as a table's row.
  const link = all("#content a").find((a) =>
    ["href", "data-row"].every((name) => a.getAttribute(name) === focused?.getAttribute(name)));
  (link ?? one("#content [autofocus]"))?.focus({ preventScroll: true });
  document.title = page.title;
  document.body.dataset.poll = page.body.dataset.poll;
  document.body.toggleAttribute("data-waiting", "waiting" in page.body.dataset);
  updateTicks();
}

const paused = () => document.hidden || one("#live[aria-pressed=false]") ||
  one("#content:active") || !getSelection().isCollapsed;

async function poll() {
  const state = document.body.dataset;
  while (state.poll) {
    const waiting = "waiting" in state;
    await sleep(waiting ? 50 : 1000);
    if (!waiting && paused()) continue;
    try {
      const response = await fetch(state.poll, { signal: AbortSignal.timeout(10000) });
      if (!waiting && !response.ok) throw new Error(response.statusText);
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      // A bare placeholder, as from a replica that has just started, must not replace content.
      if (!page.querySelector(".spinner") || page.querySelector(".record")) show(page);
      one("#offline").hidden = true;
    } catch {
      one("#offline").hidden = false;
      await sleep(2000);
    }
  }
}

function updateTicks() {
  if (!one("#scope")) return;
  const boxes = all("td.tick input");
  const ticked = boxes.filter((box) => box.checked).length;
  one("#tick-all").checked = ticked === boxes.length;
  one("#tick-all").indeterminate = ticked > 0 && ticked < boxes.length;
  one("#scope").textContent = ticked ? `${ticked} ticked` : "Act on every match, or tick rows";
}

// The address keeps the ticks, so that they survive the browser's Back button and a reveal.
function rememberTicks() {
  const here = new URL(location.href);
  here.searchParams.delete("tick");
  for (const box of all("td.tick input:checked")) here.searchParams.append("tick", box.value);
  history.replaceState(null, "", here);

  const back = `./${here.pathname.split("/").pop()}${here.search}`;
  one("#reveal")?.setAttribute("href", `reveal?${new URLSearchParams({ back })}`);
  one("#hide")?.setAttribute("value", back);
}

function moveRow(step) {
  const rows = all("[data-row]");
  const current = document.activeElement.closest("tr")?.querySelector("[data-row]");
  rows[Math.max(0, rows.indexOf(current ?? document.activeElement) + step)]?.focus();
}

const shortcuts = {
  "/": () => one("#find")?.focus(),
  "?": () => one("#keys").togglePopover(),
  f: () => one("#filter")?.focus(),
  j: () => moveRow(1),
  k: () => moveRow(-1),
  x: () => document.activeElement.closest("tr")?.querySelector("input")?.click(),
};
for (let n = 1; n <= 10; n++) shortcuts[n % 10] = () => all("aside nav a")[n - 1]?.click();

const buttons = {
  theme: switchTheme,
  back: () => history.back(),
  live(button) {
    const live = button.getAttribute("aria-pressed") !== "true";
    button.setAttribute("aria-pressed", live);
    button.lastChild.textContent = live ? "Live" : "Paused";
  },
};

addEventListener("keydown", (event) => {
  if (event.target.matches("input:not([type=checkbox])")) {
    if (event.key === "Escape") event.target.blur();
  } else if (shortcuts[event.key] && !event.ctrlKey && !event.metaKey && !event.altKey) {
    event.preventDefault();
    shortcuts[event.key]();
  }
});
addEventListener("click", ({ target }) => {
  const button = target.closest("button");
  buttons[button?.id]?.(button);
});
addEventListener("change", ({ target }) => {
  if (target.id === "tick-all") {
    for (const box of all("td.tick input")) box.checked = target.checked;
  }
  if (target.closest(".tick")) rememberTicks();
  updateTicks();
});
addEventListener("pageshow", updateTicks);
addEventListener("DOMContentLoaded", () => {
  one("aside nav").scrollLeft = (one("aside [aria-current]")?.offsetLeft ?? 0) - 100;
  poll();
});
