// Orders search results. Sphinx scores a match in any heading 15, and a match in the text 5.
(() => {
  // The weights put any guide above the changelog and the pages for contributors. A heading in the
  // reference, such as a function's name, stays above a guide that only mentions the word.
  const weights = [
    [/^docs\/(howto|start)\//, 1.2],
    [/^docs\/(?!internals\/|reference\/compatibility)|^README$/, 1],
    [/./, 0.05],
  ];
  const pageTitleBonus = 20;
  // Sphinx scores a page by its best word, so "job" in any heading would equal the whole query.
  const headingBonus = 10;
  // A section whose heading matches comes before the page that contains it.
  const sectionBonus = 3;

  const stemmer = new Stemmer();
  const stems = (text) =>
    splitQuery(text.toLowerCase())
      .filter((word) => !stopwords.has(word))
      .map((word) => stemmer.stemWord(word));
  const wanted = stems(new URLSearchParams(location.search).get("q") ?? "");

  const shareOfQuery = (text) =>
    wanted.filter((word) => stems(text).includes(word)).length / (wanted.length || 1);

  Scorer.score = ([page, title, anchor, , score]) => {
    const isSubject = shareOfQuery(title) === 1;
    const bestHeading = Math.max(0, ...(guideHeadings[page] ?? []).map(shareOfQuery));
    const bonus = anchor ? sectionBonus : isSubject ? pageTitleBonus : 0;
    const [, weight] = weights.find(([pattern]) => pattern.test(page));
    return weight * (score + bonus + headingBonus * bestHeading);
  };
})();
