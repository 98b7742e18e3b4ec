// Restores the scroll position on Back and Forward. The browser cannot do it, because a page has no height until its
// data has arrived.

/** By the id of the history entry. @type {Map<string, number>} */
const positions = new Map();
let entry = "";
/** The position to reach as soon as the page is long enough. @type {number | null} */
let wanted = null;

function approach() {
  if (wanted === null) return;
  scrollTo(0, wanted);
  if (Math.abs(scrollY - wanted) < 1) wanted = null;
}

/** Call this after each change of the address. @param {boolean} isNewPage If so, a new entry starts at the top. */
export function restoreScroll(isNewPage) {
  if (!history.state?.entry) history.replaceState({ entry: String(Math.random()) }, "");
  entry = history.state.entry;
  wanted = positions.get(entry) ?? (isNewPage ? 0 : null);
  if (wanted === null) positions.set(entry, scrollY);
  approach();
}

history.scrollRestoration = "manual";
new ResizeObserver(approach).observe(document.body);
addEventListener("scroll", () => {
  if (wanted === null && history.state?.entry === entry) positions.set(entry, scrollY);
});
for (const name of ["wheel", "touchstart", "pointerdown", "keydown"])
  addEventListener(name, () => (wanted = null), { passive: true });
