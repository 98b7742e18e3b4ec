// Builds and updates elements. Every string that reaches the page passes through here and becomes a text node or an
// attribute value, never markup.

/** @typedef {Node | string | number | null | undefined | false} Leaf */
/** @typedef {Leaf | Array<Leaf | Array<Leaf | Leaf[]>>} Content */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Attributes */

// Control characters are invisible, and bidirectional overrides would reorder the text around them.
// eslint-disable-next-line no-control-regex
const INVISIBLE = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/** @param {Content[]} content @returns {Node[]} */
function toNodes(content) {
  return content.flat(3).flatMap((item) => {
    if (item === null || item === undefined || item === false || item === "") return [];
    if (item instanceof Node) return [item];
    const text = String(item).replace(INVISIBLE, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
    return [document.createTextNode(text)];
  });
}

/** @template {Element} E @param {E} element @param {Attributes} attributes @param {Content[]} content */
function fill(element, attributes, content) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(element, { [name]: value });
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, String(value));
  }
  for (const node of toNodes(content)) element.append(node);
  return element;
}

/**
 * Creates an HTML element. An attribute whose value is a function is an event handler, such as `onclick`.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {Attributes} [attributes] @param {Content[]} content
 */
export function h(tag, attributes = {}, ...content) {
  return fill(document.createElement(tag), attributes, content);
}

/**
 * Creates an SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag @param {Attributes} [attributes] @param {Content[]} content
 */
export function svg(tag, attributes = {}, ...content) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, content);
}

/** Elements with different `data-key` attributes show different things. @param {Node} node */
const keyOf = (node) => (node instanceof Element ? node.getAttribute("data-key") : null);

/** @param {Node} current @param {Node} wanted */
function patchNode(current, wanted) {
  if (!(current instanceof Element && wanted instanceof Element)) {
    if (current.nodeValue !== wanted.nodeValue) current.nodeValue = wanted.nodeValue;
    return;
  }
  if (current instanceof HTMLDetailsElement) wanted.toggleAttribute("open", current.open);
  for (const name of current.getAttributeNames()) if (!wanted.hasAttribute(name)) current.removeAttribute(name);
  for (const { name, value } of wanted.attributes)
    if (current.getAttribute(name) !== value) current.setAttribute(name, value);
  if (current instanceof HTMLElement && wanted instanceof HTMLElement) current.onclick = wanted.onclick;
  if (current instanceof HTMLInputElement && wanted instanceof HTMLInputElement) current.checked = wanted.checked;
  patchChildren(current, [...wanted.childNodes]);
}

/** @param {Element} parent @param {Node[]} wanted */
function patchChildren(parent, wanted) {
  const keys = new Set(wanted.map(keyOf));
  /** @type {Map<string, Node>} */
  const keyed = new Map();
  for (const child of [...parent.childNodes]) {
    const key = keyOf(child);
    if (key !== null && keys.has(key)) keyed.set(key, child);
    else if (key !== null) child.remove();
  }
  /** @type {Node | null} */
  let next = parent.firstChild;
  for (const node of wanted) {
    const key = keyOf(node);
    /** @type {Node | null | undefined} */
    const match = key === null ? next : keyed.get(key);
    const reused = match && match.nodeName === node.nodeName && keyOf(match) === key ? match : null;
    if (key !== null) keyed.delete(key);
    if (reused) patchNode(reused, node);
    if (reused && reused === next) next = reused.nextSibling;
    else parent.insertBefore(reused ?? node, next);
  }
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/**
 * Makes the children of `parent` equal to `content` with few changes, so that a refresh keeps the focus, the selection
 * and scroll positions. Only `onclick` and `checked` are carried over: keep other form fields outside of patched content.
 * @param {Element} parent @param {Content[]} content
 */
export function patch(parent, ...content) {
  patchChildren(parent, toNodes(content));
}

/** Replaces the children of `parent`. @param {Element} parent @param {Content[]} content */
export function replace(parent, ...content) {
  parent.replaceChildren();
  fill(parent, {}, content);
}
