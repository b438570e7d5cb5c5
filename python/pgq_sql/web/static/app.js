// Themes, keyboard shortcuts, row selection and automatic refresh.
// The pages also work without this script.
"use strict";

const REFRESH_MS = 3000;
const TIMEOUT_MS = 30000;
const TEXT_INPUT = "input:not([type=checkbox])";
const root = document.documentElement;
const select = (selector) => document.querySelector(selector);

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const theme = (root.dataset.theme || system) === "dark" ? "light" : "dark";
  root.dataset.theme = theme === system ? "" : theme;
  localStorage.setItem("pgq-theme", root.dataset.theme);
}

// Keeps every node whose tag and attributes are unchanged, and with it the focus, typed text and
// scroll position. A button whose target has changed is replaced, so that it loses the focus.
// The search box is left to search.js.
function update(node, fresh) {
  if (node.nodeName === "DETAILS" && node.id === fresh.id) fresh.open = node.open;
  if (node.id === "search" || node.isEqualNode(fresh)) return;
  if (!node.cloneNode().isEqualNode(fresh.cloneNode())) return node.replaceWith(fresh);
  const before = [...node.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((child, i) => (before[i] ? update(before[i], child) : node.append(child)));
  before.slice(after.length).forEach((child) => child.remove());
}

const checkboxes = (main) => [...main.querySelectorAll("[name=selected]")];
const selectedIds = (main) => checkboxes(main).filter((box) => box.checked).map((box) => box.value);

// Shows the number of selected rows, and enables the actions that apply to any of them.
function showSelection(main, note = "") {
  const form = main.querySelector("#selection");
  if (!form) return;
  const states = checkboxes(main).filter((box) => box.checked).map((box) => box.dataset.state);
  for (const button of form.querySelectorAll("[data-states]")) {
    button.disabled = !button.dataset.states.split(" ").some((state) => states.includes(state));
  }
  const all = form.querySelector("#select-all");
  all.hidden = false;
  all.textContent = states.length ? "Select none" : "Select all";
  form.querySelector("#selected").textContent = states.length ? `${states.length} selected${note}` : "";
}

// Selects the same jobs in a fresh page. Returns false if that page lacks any of them.
function copySelection(fresh) {
  const ids = selectedIds(select("main"));
  for (const box of checkboxes(fresh)) box.checked = ids.includes(box.value);
  showSelection(fresh);
  return selectedIds(fresh).length === ids.length;
}

// The button says "Live" only while the page follows the server.
function showLive(obstacle) {
  const live = select("#live");
  live.textContent = obstacle ? "Not live" : "Live";
  live.title = obstacle || "Refresh automatically";
  live.classList.toggle("stalled", Boolean(obstacle));
}

// A row that moves is replaced. Returns the focus to its first link, never to one of its buttons.
function updateMain(fresh) {
  if (!getSelection().isCollapsed) return showLive("The page refreshes when no text is selected");
  if (!copySelection(fresh)) {
    showLive("The page refreshes when no row is selected");
    return showSelection(select("main"), ". The list has changed; it refreshes when you select none.");
  }
  showLive("");
  const link = document.activeElement.closest("tr")?.querySelector("a");
  update(select("main"), fresh);
  if (link && document.activeElement === document.body) {
    select(`td a[href="${CSS.escape(link.getAttribute("href"))}"]`)?.focus({ preventScroll: true });
  }
}

// Returns the reason why the page could not be refreshed, or an empty string.
async function refresh() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const text = await response.text();
  const page = new DOMParser().parseFromString(text, "text/html");
  const main = page.querySelector("#banner ~ main");
  if (!main && response.redirected) return "You are logged out. Reload the page to log in.";
  if (!main && [401, 403].includes(response.status)) {
    // The dashboard's own refusals are plain text, and say how to get access.
    const isPlain = response.headers.get("content-type")?.startsWith("text/plain");
    return `This page has lost its access. ${isPlain ? text.slice(0, 200) : "Reload it to log in."}`;
  }
  if (!main || !(response.ok || response.status === 404)) {
    const problem = page.querySelector("#banner:not(:empty), #problem");
    return problem?.textContent ?? `The dashboard returned status ${response.status}.`;
  }
  document.title = page.title;
  update(select("header nav"), page.querySelector("header nav"));
  updateMain(main);
  return "";
}

async function poll() {
  const start = performance.now();
  if (!document.hidden && select("#live").ariaPressed === "true") {
    const problem = await refresh().catch(() => "The dashboard server is unreachable.");
    if (select("#banner").textContent !== problem) select("#banner").textContent = problem;
    if (problem) showLive(problem);
  }
  // An expensive search repeats less often.
  const pause = select("#banner").textContent ? 0 : 10 * (performance.now() - start);
  setTimeout(poll, Math.max(REFRESH_MS, pause));
}

function moveFocus(step) {
  const rows = [...document.querySelectorAll("tbody tr")];
  const current = rows.indexOf(document.activeElement.closest("tr"));
  rows[current + step]?.querySelector("a").focus();
}

const goTo = (key) => select(`[data-key="${CSS.escape(key)}"]`)?.click();
const shortcuts = {
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  "/": () => (select("[type=search]") ? select("[type=search]").focus() : goTo("j")),
  "?": () => select("#keys").togglePopover(),
};
let previousKey;

addEventListener("keydown", (event) => {
  if (event.key === "Escape") {
    select(".menu[open]")?.removeAttribute("open");
    event.target.blur();
  }
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches(TEXT_INPUT)) return;
  const shortcut = previousKey === "g" ? goTo : shortcuts[event.key];
  previousKey = event.key;
  if (shortcut) {
    event.preventDefault();
    shortcut(event.key);
  }
});

addEventListener("click", ({ target }) => {
  const main = select("main");
  if (!target.closest(".menu")) select(".menu[open]")?.removeAttribute("open");
  if (target.id === "select-all") {
    const checked = !selectedIds(main).length;
    for (const box of checkboxes(main)) box.checked = checked;
  }
  if (target.matches("#select-all, [name=selected]")) showSelection(main);
});

// The browser restores the checkboxes of a page that the user returns to before this event.
addEventListener("pageshow", () => showSelection(select("main")));

// The server applies a form only once. The disabled button shows that the action is running.
addEventListener("submit", ({ target, submitter }) => {
  if (target.method === "post" && submitter) submitter.disabled = true;
});

// The browser can keep a button disabled on a page that the user returns to.
addEventListener("pageshow", () => {
  for (const button of document.querySelectorAll("[method=post] button")) button.disabled = false;
});

addEventListener("formdata", ({ formData }) => {
  for (const [name, value] of [...formData]) if (value === "") formData.delete(name);
});

addEventListener("DOMContentLoaded", () => {
  select("#theme").onclick = switchTheme;
  const live = select("#live");
  if (live) {
    live.onclick = () => {
      live.ariaPressed = live.ariaPressed !== "true";
      showLive("");
    };
    showLive(select("#banner").textContent);
    setTimeout(poll, REFRESH_MS);
  }
  if (select("#outcomes")) {
    const url = new URL(location);
    url.searchParams.delete("outcome");
    history.replaceState(null, "", url);
  }
});

root.dataset.theme = localStorage.getItem("pgq-theme") ?? "";
