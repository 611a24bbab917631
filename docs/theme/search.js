// Searches the sections of the manual for all words of a query. Words match as they are typed, so that options and
// codes such as --no-wait and disk-older can be found. The search of mkdocs does not work at file:// addresses.
"use strict";

const RESULTS_MAX = 40;
const EXCERPT_LENGTH = 220;
const root = new URL(".", document.currentScript.src);
const query = document.getElementById("search-query");
const results = document.getElementById("search-results");
let indexScript = null;

function element(tag, ...children) {
    const made = document.createElement(tag);
    made.append(...children);
    return made;
}

// Returns 0 unless the section has every word. Headings count most, and pages for developers come later.
function score([url, title, heading, text], words) {
    const [inTitle, inHeading, inText] = [title, heading, text].map((part) => part.toLowerCase());
    if (!words.every((word) => inTitle.includes(word) || inHeading.includes(word) || inText.includes(word)))
        return 0;
    let points = 0;
    for (const term of [...words, words.join(" ")]) {
        const count = inText.split(term).length - 1;
        points += 4 * inHeading.includes(term) + 2 * inTitle.includes(term) + 3 * count / (count + 1);
    }
    return /^docs\/(adr|internals)\/|^CHANGELOG/.test(url) ? points / 2 : points;
}

function excerpt(text, words) {
    const places = [words.join(" "), ...words].map((term) => text.toLowerCase().indexOf(term));
    const place = places.find((found) => found >= 0) ?? 0;
    const start = place < EXCERPT_LENGTH / 3 ? 0 : text.lastIndexOf(" ", place - EXCERPT_LENGTH / 3) + 1;
    const end = start + EXCERPT_LENGTH;
    const shown = (start > 0 ? "… " : "") + text.slice(start, end) + (end < text.length ? "…" : "");
    const pattern = new RegExp(`(${words.map((word) => word.replace(/\W/g, "\\$&")).join("|")})`, "i");
    return element("span", ...shown.split(pattern).map((part, i) => i % 2 ? element("mark", part) : part));
}

function result([url, title, heading, text], words) {
    const link = element("a", heading === title ? title : `${title} › ${heading}`);
    link.href = new URL(url, root);
    return element("p", link, excerpt(text, words));
}

function search() {
    const words = query.value.toLowerCase().split(/\s+/).filter(Boolean);
    results.hidden = words.length === 0;
    document.body.classList.toggle("searching", !results.hidden);
    if (results.hidden)
        return;
    // The index is as large as the manual, so only a search loads it.
    if (!indexScript) {
        indexScript = document.head.appendChild(element("script"));
        indexScript.onload = search;
        indexScript.src = new URL("search-index.js", root);
    }
    if (!window.searchIndex)
        return;
    const found = window.searchIndex.map((section) => ({section, points: score(section, words)}))
        .filter(({points}) => points > 0).sort((a, b) => b.points - a.points);
    const count = element("h2", `${found.length || "No"} matching section${found.length === 1 ? "" : "s"}`);
    count.setAttribute("aria-live", "polite");
    results.replaceChildren(count, ...found.slice(0, RESULTS_MAX).map(({section}) => result(section, words)));
    window.scrollTo(0, 0);
}

query.hidden = false;
query.addEventListener("input", search);
query.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && !results.hidden)
        results.querySelector("a")?.click();
});
// A result may be on this very page, which has to be visible again before the browser scrolls to it.
results.addEventListener("click", (event) => {
    if (event.target.closest("a")?.pathname === location.pathname) {
        query.value = "";
        search();
    }
});
