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
// An id starts with that of its peer, or with "cases".
async function element(hash) {
  const id = decodeURIComponent(hash.slice(1));
  await unpack(document.getElementById(id.startsWith("cases/") ? "catalogue" : id.split("/", 2).join("/")));
  return document.getElementById(id);
}
// Open the <details> around a link's target, because not all browsers do.
async function reveal() {
  const target = location.hash && await element(location.hash);
  if (!target) return;
  for (let up = target; up; up = up.parentElement) if (up.localName === "details") up.open = true;
  const isBody = target.parentElement.localName === "details";
  if (isBody) target.previousElementSibling.focus({ preventScroll: true });
  (isBody ? target.parentElement : target).scrollIntoView();
}
function closeCell() {
  all(".opened").forEach(row => row.remove());
  all("[aria-expanded=true]").forEach(link => link.setAttribute("aria-expanded", false));
}
// A cell of the matrix opens to a copy of its versions, below its row.
async function openCell(link) {
  const wasOpen = link.getAttribute("aria-expanded") === "true", copy = (await element(link.hash)).cloneNode(true);
  closeCell();
  if (wasOpen) return;
  for (const part of [copy, ...all("[id], [hidden]", copy)]) ["id", "hidden"].forEach(name => part.removeAttribute(name));
  copy.className = "body";
  copy.prepend(Object.assign(document.createElement("b"), { textContent: link.title }));
  const above = link.closest("tr"), row = above.parentElement.insertRow(above.sectionRowIndex + 1);
  row.className = "opened";
  Object.assign(row.insertCell(), { colSpan: above.cells.length }).append(copy);
  link.setAttribute("aria-expanded", true);
  link.scrollIntoView({ block: "nearest", inline: "nearest" });
}
// Search and filters hide the items that do not match. Their state is kept in the URL.
const form = document.getElementById("find");
form.hidden = false;
for (const api of new Set(all("[data-by=API] tbody .api").map(name => name.textContent).sort())) form.elements.api.add(new Option(api));
const texts = new Map();
const text = part => texts.get(part) ?? texts.set(part, part.textContent.toLowerCase()).get(part);
const bad = ".fail, .known, .unexpected-pass, .harness-error, .adapter-gap, .differs, .flaky";
async function find() {
  closeCell();
  await Promise.all(all("[data-packed]").map(unpack));
  const asked = Object.fromEntries(new FormData(form)), query = (asked.q = asked.q.trim()).toLowerCase();
  const { role, api, level } = asked, deviating = asked.deviations || asked.class || level;
  const matches = part => !query || text(part).includes(query);
  for (const name of all("[data-by=API] tbody .api")) name.parentElement.hidden = !!api && name.textContent !== api;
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
  for (const item of all("#catalogue dt")) {
    const about = item.nextElementSibling?.localName === "dd" ? item.nextElementSibling : item;
    item.hidden = about.hidden = !matches(item) && !matches(about);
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
addEventListener("toggle", ({ target }) => target.open && unpack(target.lastElementChild), true);
addEventListener("click", event => {
  const link = event.target.closest("a[href^='#']");
  if (link?.matches(".cell a") && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    openCell(link);
  } else if (link && link.hash === location.hash) reveal();
});
all("details[open] > [data-packed]").forEach(unpack);
reveal();
