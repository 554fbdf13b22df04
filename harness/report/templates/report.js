const all = (selector, from = document) => [...from.querySelectorAll(selector)];
// Large details are gzipped, and become part of the page when they are first needed.
const unpacked = new Map();
function unpack(part) {
  if (part?.dataset.packed) {
    const bytes = Uint8Array.from(atob(part.dataset.packed), letter => letter.charCodeAt(0));
    part.dataset.packed = "";
    const html = new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).text();
    unpacked.set(part, html.then(html => { part.innerHTML = html; }));
  }
  return unpacked.get(part);
}
// An id starts with that of its peer, or with "cases" or "rules".
async function element(hash) {
  const id = decodeURIComponent(hash.slice(1)), [first, second] = id.split("/");
  await unpack(document.getElementById({ cases: "catalogue", rules: "rulebook" }[first] ?? `${first}/${second}`));
  return document.getElementById(id);
}
// A report of several peers shows only the page that has the target. Each peer has its own.
function turnTo(target) {
  if (!("paged" in document.body.dataset)) return;
  const page = target?.closest("[data-page]")?.dataset.page ?? (location.search ? "peers" : "overview"), peer = target?.closest(".peer");
  for (const part of all("[data-page]")) part.classList.toggle("away", part.dataset.page !== page);
  for (const link of all("nav a")) link.ariaCurrent = !peer && link.hash === `#${page}` ? "page" : null;
  for (const earlier of all(".peer.shown")) {
    earlier.classList.remove("shown");
    earlier.open = false;
  }
  peer?.classList.add("shown");
  document.body.classList.toggle("one-peer", !!peer);
}
// Open the <details> around a link's target, because not all browsers do.
async function reveal() {
  const target = location.hash ? await element(location.hash) : null;
  turnTo(target);
  all(".target").forEach(earlier => earlier.classList.remove("target"));
  if (!target) return;
  // A filter must not hide the target of a link.
  if (target.closest("[hidden]")) {
    form.reset();
    await find();
  }
  for (let up = target; up; up = up.parentElement) if (up.localName === "details") up.open = true;
  const isBody = target.parentElement.localName === "details";
  const isPage = "paged" in document.body.dataset && (target.matches(".peer > *") || all("nav a").some(link => link.hash === location.hash));
  if (isBody) target.previousElementSibling.focus({ preventScroll: true });
  if (isPage) return scrollTo(0, 0);
  if (!isBody && !target.matches("h2, [data-page]")) target.classList.add("target");
  // Show the versions of an API that deviate.
  for (const version of all(":scope > details[data-api]", target)) version.open ||= !!version.querySelector(".case");
  (isBody ? target.parentElement : target).scrollIntoView();
}
// Search and filters hide the items that do not match. Their state is kept in the URL.
const form = document.getElementById("find");
form.hidden = false;
for (const api of new Set(all("[data-by=API] tbody .api").map(name => name.textContent).sort())) form.elements.api.add(new Option(api));
const texts = new Map();
const text = part => texts.get(part) ?? texts.set(part, part.textContent.toLowerCase()).get(part);
const bad = ".fail, .known, .unexpected-pass, .harness-error, .adapter-gap, .differs, .flaky";
async function find() {
  await Promise.all(all("[data-packed]").map(unpack));
  const asked = Object.fromEntries(new FormData(form)), query = (asked.q = asked.q.trim()).toLowerCase();
  const { role, api, level } = asked, deviating = asked.deviations || asked.class || level;
  const matches = part => !query || text(part).includes(query);
  for (const section of all("section[data-role]")) section.hidden = !!role && section.dataset.role !== role;
  let found = 0;
  for (const cell of all("details[data-api]")) {
    cell.hidden = !!api && cell.dataset.api !== api;
    for (const item of all(".case, .names", cell)) {
      const { level: its, class: classes } = item.dataset;
      // Deviations that are only counted have no level of their own.
      item.hidden = !matches(item) || !!deviating && !(its ? true : item.querySelector(bad)) || !!its && (!!level && its !== level || !!asked.class && !classes.split(" ").includes(asked.class));
      found += !!its && !item.hidden && !cell.hidden && !cell.closest("section").hidden;
    }
    if (deviating || query) cell.hidden ||= !cell.querySelector(".case:not([hidden]), .names:not([hidden])");
  }
  const hits = all("details[data-api]:not([hidden])");
  if (query && hits.length <= 10) for (let up of hits) for (; up; up = up.parentElement.closest("details")) up.open = true;
  for (const row of all(".summary tbody tr")) {
    const link = row.querySelector("th a"), part = link && document.getElementById(decodeURIComponent(link.hash.slice(1))).parentElement;
    const narrowed = query || api || deviating;
    // The overview stays whole: it is above the form, which would jump while the reader types.
    if (part) part.hidden = !!role && row.dataset.role !== role || !!narrowed && !matches(row) && !part?.querySelector("details[data-api]:not([hidden])") || !!deviating && !part?.querySelector("details[data-api]:not([hidden])");
  }
  form.querySelector("output").textContent = query || role || api || deviating ? `${found} deviating cases` : "";
  const kept = new URLSearchParams(Object.entries(asked).filter(([, value]) => value));
  history.replaceState(null, "", (kept.size ? "?" + kept : location.pathname) + location.hash);
}
for (const [name, value] of new URLSearchParams(location.search)) {
  const field = form.elements[name];
  if (field) field[field.type === "checkbox" ? "checked" : "value"] = value;
}
let later;
form.addEventListener("input", () => { clearTimeout(later); later = setTimeout(find, 150); });
form.addEventListener("submit", event => event.preventDefault());
if (location.search) find();
// Show the meaning of a verdict or class as a tooltip.
const meanings = new Map(all("#verdicts ~ ul li, #faults ~ div tbody th").map(item => [item.querySelector(".v")?.className ?? item.firstChild.data.trim(), item.querySelector(".soft").textContent]));
addEventListener("mouseover", ({ target }) => { target.title ||= target.matches(".v, .outcome b") && meanings.get(target.className || target.textContent) || ""; });
addEventListener("hashchange", reveal);
addEventListener("toggle", ({ target }) => target.open && target.offsetParent && unpack(target.lastElementChild), true);
addEventListener("click", event => {
  const link = event.target.closest("a[href^='#']");
  if (link && link.hash === location.hash) reveal();
});
all("body:not([data-paged]) details[open] > [data-packed]").forEach(unpack);
reveal();
