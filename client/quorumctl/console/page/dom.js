// Builds and updates elements. A string always becomes a text node, so no name or record can become
// markup. The policy of the server makes the browser refuse innerHTML.

/** @typedef {Node | string | number | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined>} Attributes */

const SVG_TAGS = new Set(['svg', 'path', 'line', 'text', 'circle']);

/** @type {(element: Element, name: string, value: string) => void} */
function setAttribute(element, name, value) {
  // The policy forbids the attribute, and allows the property.
  if (name === 'style') /** @type {HTMLElement} */ (element).style.cssText = value;
  else element.setAttribute(name, value);
}

/** @type {(children: (Child | Child[])[]) => Node[]} */
function nodesOf(children) {
  return children.flat().flatMap((child) => {
    if (child === false || child === null || child === undefined || child === '') return [];
    return child instanceof Node ? child : document.createTextNode(`${child}`);
  });
}

/**
 * @param {string} selector A tag with its classes, such as "p.hint".
 * @param {Attributes} attributes
 * @param {...(Child | Child[])} children
 */
export function make(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  for (const name of classes) if (name) element.classList.add(name);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) setAttribute(element, name, `${value}`);
  }
  element.append(...nodesOf(children));
  return element;
}

/** @type {(old: Element, wanted: Element) => void} */
function update(old, wanted) {
  for (const name of old.getAttributeNames()) {
    // The user sets `open`.
    if (name !== 'open' && !wanted.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (old.getAttribute(name) !== value) setAttribute(old, name, value);
  }
  fill(old, [...wanted.childNodes]);
}

/**
 * Gives an element these children. It changes only the nodes that differ, so that the focus and a
 * selected text outlive each update.
 * @param {Element} parent
 * @param {...(Child | Child[])} children
 */
export function fill(parent, ...children) {
  const nodes = nodesOf(children);
  nodes.forEach((wanted, index) => {
    const old = parent.childNodes[index];
    if (!old) parent.append(wanted);
    else if (old.nodeName !== wanted.nodeName) old.replaceWith(wanted);
    else if (old instanceof Element) update(old, /** @type {Element} */ (wanted));
    else if (old.nodeValue !== wanted.nodeValue) old.nodeValue = wanted.nodeValue;
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

/** @param {string} selector Of an element of index.html. */
export function part(selector) {
  const element = document.querySelector(selector);
  if (!(element instanceof HTMLElement)) throw new Error(`the page has no ${selector}`);
  return element;
}

/** @typedef {'good' | 'warn' | 'bad' | 'info' | 'plain'} Tone */

/** @type {(tone: Tone, text: string) => Element} */
export const badge = (tone, text) => make(`span.badge.${tone}`, {}, text);

/** @type {(title: string, ...rest: (Child | Child[])[]) => Element} */
export const heading = (title, ...rest) => make('div.heading', {}, make('h2', {}, title), ...rest);

/** @type {(text: string) => Element} */
export const empty = (text) => make('p.empty', {}, text);

/** @type {(name: string, ...value: (Child | Child[])[]) => Element} */
export const fact = (name, ...value) =>
  make('div', {}, make('dt', {}, name), make('dd', {}, ...value));

/** @type {(name: string) => Element} */
export const partitionLink = (name) => make('a.name', { href: `#${name}` }, name);

/** @type {(id: number) => Element} A dot in the colour that stands for the node everywhere. */
export const nodeDot = (id) => make('span.dot', { style: `background: var(${nodeColour(id)})` });

/** @type {(id: number) => string} The name of a CSS variable. */
export const nodeColour = (id) => `--node-${(id - 1) % 8}`;

/** @type {(titles: string[], rows: Child[][]) => Element} A title "#Lag" aligns to the right. */
export function table(titles, rows) {
  const align = titles.map((title) => (title.startsWith('#') ? '.number' : ''));
  const names = titles.map((title) => title.replace('#', ''));
  const head = names.map((name, i) => make(`th${align[i]}`, {}, name));
  const body = rows.map((row) =>
    make('tr', {}, row.map((cell, i) => make(`td${align[i]}`, { 'data-title': names[i] }, cell))));
  return make('table', {}, make('thead', {}, make('tr', {}, head)), make('tbody', {}, body));
}

let connection = '';

/** @param {string} options Each command of quorumctl gets these. */
export function setConnection(options) {
  connection = options;
}

/** @param {string} words Of a command. It gets a button that copies it. */
export function command(words) {
  const options = words.startsWith('quorumctl ') ? connection : '';
  // Words after `--` are no options. A `--` that a quote follows is inside a quoted word.
  const [, before, names] = words.match(/^(.*?)( -- [^']*|)$/s) ?? ['', words, ''];
  const text = before + options + names;
  return make('div.command', {},
    make('code', { title: text }, before, options && make('span.options', {}, options), names),
    make('button', { 'type': 'button', 'data-copy': text, 'aria-label': `Copy ${text}` }, 'Copy'));
}

/** @type {(verb: string, name: string, options?: string) => Element} Options follow a blank. */
export const commandOn = (verb, name, options = '') =>
  command(name.startsWith('-')
    ? `quorumctl ${verb}${options} -- ${name}` : `quorumctl ${verb} ${name}${options}`);
