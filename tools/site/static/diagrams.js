// Draws the page's Mermaid blocks in the colors of the current theme, and again when it changes.
(() => {
  const blocks = [...document.querySelectorAll(".highlight-mermaid")];
  const sources = blocks.map((block) => block.textContent);
  const prefersDark = matchMedia("(prefers-color-scheme: dark)");
  let drawn = 0;

  async function draw() {
    const chosen = document.body.dataset.theme;
    const dark = chosen === "dark" || (chosen !== "light" && prefersDark.matches);
    const spacing = { nodeSpacing: 25, rankSpacing: 25, padding: 8 };
    mermaid.initialize({
      startOnLoad: false,
      look: "classic",
      theme: dark ? "dark" : "neutral",
      flowchart: { ...spacing, wrappingWidth: 200 },
      state: spacing,
    });
    for (const [index, block] of blocks.entries()) {
      block.innerHTML = (await mermaid.render(`diagram-${drawn++}`, sources[index])).svg;
      // A wide diagram scrolls instead of shrinking until its text is illegible.
      const svg = block.querySelector("svg");
      svg.style.minWidth = `${0.5 * svg.viewBox.baseVal.width}px`;
    }
  }

  draw();
  prefersDark.addEventListener("change", draw);
  new MutationObserver(draw).observe(document.body, { attributeFilter: ["data-theme"] });
})();
