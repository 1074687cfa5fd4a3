// Updates a part of the page in place. Replacing it would clear the selection and the focus, so that
// a remedy could hardly be copied. A node that has a key keeps its identity when others come or go.
'use strict';

function keyed(key, node) {
  node.dataset.key = key;
  return node;
}

// A selection survives unless it lies in the part of the text that differs.
function textPatch(node, text) {
  const old = node.data;
  let start = 0;
  let end = 0;
  while (start < old.length && old[start] === text[start]) start++;
  while (end < Math.min(old.length, text.length) - start && old.at(-1 - end) === text.at(-1 - end)) end++;
  node.replaceData(start, old.length - start - end, text.slice(start, text.length - end));
}

function nodePatch(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeType === Node.TEXT_NODE) {
    textPatch(node, wanted.data);
    return;
  }
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) {
    if (name === 'style') node.style.cssText = value; // the content security policy forbids setting the attribute
    else node.setAttribute(name, value);
  }
  patch(node, ...wanted.childNodes);
}

// Has the effect of parent.replaceChildren(...children), except that reused nodes keep their handlers.
function patch(parent, ...children) {
  const identity = (node, index) => `${node.nodeName} ${node.dataset?.key === undefined ? index : `:${node.dataset.key}`}`;
  const unused = new Map([...parent.childNodes].map((node, index) => [identity(node, index), node]));
  const nodes = children.map((child, index) => {
    const wanted = typeof child === 'string' ? new Text(child) : child;
    const node = unused.get(identity(wanted, index));
    unused.delete(identity(wanted, index));
    if (node) nodePatch(node, wanted);
    return node ?? wanted;
  });
  const kept = new Set(nodes);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}
