// SPDX-License-Identifier: Apache-2.0
// Lists the sections that contain every word of the query. Words match literally, so that kv_get, --may-hold and
// limits.memory are found as they are typed. INDEX has each page, followed by its sections.
'use strict';

const RESULTS_MAX = 50;
const CONTEXT_CHARS = 110;
// The first pattern that matches a section's address gives its weight.
const WEIGHTS = [[/^guide\//, 8], [/^(reference|source\/client)\/(?!upgrade-notes|benchmarks)/, 4], [/^/, 1]];
// These only make a query a question.
const FILLER = /^(a|an|the|how|what|why|to|do|does|can|is|i|my|of)$/i;

const pageTitles = new Map(INDEX.docs.map(entry => [entry.location, entry.title]));
const sections = INDEX.docs.filter(entry => entry.location.includes('#')).map(entry => ({
  ...entry,
  page: pageTitles.get(entry.location.split('#')[0]),
  text: entry.text.replace(/^#\s*/, ''),
}));

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

// The geometric mean over the words, so 0 if one is missing. Headings, whole words and the guides count more.
function score(section, words) {
  let [, total] = WEIGHTS.find(([pattern]) => pattern.test(section.location));
  for (const word of words) {
    const count = text => [word, `(?<!\\w)${word}(?!\\w)`].flatMap(form => text.match(RegExp(form, 'gi')) ?? []).length;
    total *= Math.log1p(20 * count(section.title) + count(section.text)) ** (1 / words.length);
  }
  return total;
}

function result(section, words) {
  const title = section.title === section.page ? section.title : `${section.page}: ${section.title}`;
  const link = Object.assign(element('a', title), {href: section.location});
  const anyWord = RegExp(`(${words.join('|')})`, 'i');
  const start = section.text.lastIndexOf(' ', section.text.search(anyWord) - CONTEXT_CHARS) + 1;
  const parts = section.text.slice(start, start + 2 * CONTEXT_CHARS).split(anyWord);
  const excerpt = parts.map((part, at) => at % 2 ? element('mark', part) : part);
  return element('article', link, element('p', start ? '… ' : '', ...excerpt, ' …'));
}

function search(query) {
  const typed = query.replace(/\?\s*$/, '').replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').match(/\S+/g) ?? [];
  const meaningful = typed.filter(word => !FILLER.test(word));
  const words = meaningful.length ? meaningful : typed;
  const found = (words.length ? sections : []).map(section => ({section, score: score(section, words)}))
    .filter(hit => hit.score).sort((a, b) => b.score - a.score);
  const shown = found.slice(0, RESULTS_MAX);
  document.getElementById('results').replaceChildren(...shown.map(hit => result(hit.section, words)));
  document.getElementById('count').textContent = !words.length ? 'Type a command, a setting, an error or any words.' :
    `Sections found: ${found.length}.` + (shown.length < found.length ? ` These are the first ${shown.length}.` : '');
}

const input = document.querySelector('input');
input.value = new URLSearchParams(location.search).get('q') ?? '';
search(input.value);
