// Completes the terms of the search box. Without this script, the browser completes the first term.
"use strict";

{
  const MAX_OPTIONS = 50;
  // A term ends at a space that is outside quotes.
  const TERM = /(?:"(?:[^"\\]|\\.)*"?|[^\s"])+/g;
  const box = document.querySelector("#search [name=q]");
  const list = document.querySelector("#options");
  const active = () => list.querySelector("[aria-selected=true]");
  const valueOf = (term) => term.slice(term.indexOf(":") + 1);
  const plain = (text) => text.replace(/["\\]/g, "").toLowerCase();

  // Returns the start and the end of the term at the caret.
  const currentTerm = () => {
    const caret = box.selectionStart;
    const terms = [...box.value.matchAll(TERM)].map((term) => [term.index, term.index + term[0].length]);
    return terms.find(([start, end]) => start <= caret && caret <= end) ?? [caret, caret];
  };

  // After a key, these are its values. Otherwise they are keys, then the values of any key.
  const candidates = (typed) => {
    const key = typed.slice(0, typed.indexOf(":") + 1).toLowerCase();
    const part = plain(valueOf(typed));
    const found = [...document.querySelector("#completions").options].filter(({ value, label }) => {
      if (label) return !key && value.startsWith(part);
      return typed && value.startsWith(key) && plain(valueOf(value)).includes(part);
    });
    const rank = ({ value, label }) => (label || plain(valueOf(value)).startsWith(part) ? 0 : 1);
    return found.sort((a, b) => rank(a) - rank(b)).slice(0, MAX_OPTIONS);
  };

  const show = (options) => {
    const items = options.map(({ value, label }, i) => {
      const item = Object.assign(document.createElement("li"), { id: `option-${i}`, role: "option" });
      item.append(Object.assign(document.createElement("code"), { textContent: value }), " ", label);
      return item;
    });
    list.replaceChildren(...items);
    box.ariaExpanded = items.length > 0;
    box.removeAttribute("aria-activedescendant");
  };

  const suggest = () => show(candidates(box.value.slice(...currentTerm())));

  const move = (step) => {
    if (!list.firstChild) suggest();
    const items = [...list.children];
    const next = items.at(active() ? (items.indexOf(active()) + step) % items.length : Math.min(step, 0));
    if (!next) return;
    for (const item of items) item.ariaSelected = item === next;
    box.setAttribute("aria-activedescendant", next.id);
    next.scrollIntoView({ block: "nearest" });
  };

  const accept = (item) => {
    const term = item.firstChild.textContent;
    const isKey = !valueOf(term);
    box.setRangeText(isKey ? term : `${term} `, ...currentTerm(), "end");
    if (isKey) suggest();
    else show([]);
  };

  box.removeAttribute("list");
  Object.assign(box, { role: "combobox", ariaAutoComplete: "list", ariaExpanded: false });
  box.setAttribute("aria-controls", list.id);
  for (const type of ["input", "focus", "click"]) box.addEventListener(type, suggest);
  box.addEventListener("blur", () => show([]));

  box.addEventListener("keydown", (event) => {
    const { key, shiftKey, isComposing } = event;
    const typed = box.value.slice(...currentTerm());
    const chosen = active() ?? (key === "Tab" && typed ? list.firstChild : null);
    if (isComposing || shiftKey) return;
    if (key === "ArrowDown" || key === "ArrowUp") move(key === "ArrowDown" ? 1 : -1);
    else if ((key === "Enter" || key === "Tab") && chosen) accept(chosen);
    else if (key === "Escape" && list.firstChild) show([]);
    else return;
    event.preventDefault();
    event.stopPropagation();
  });

  // The box keeps the focus.
  list.addEventListener("mousedown", (event) => event.preventDefault());
  list.addEventListener("click", ({ target }) => target.closest("li") && accept(target.closest("li")));
}
