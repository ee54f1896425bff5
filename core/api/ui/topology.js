/* Who receives from whom, as a picture: the address that clients use, the primary, its replicas. Boxes are HTML, the lines between them SVG. */
import { el, svg, icon } from '/ui/dom.js';
import { t, word, lagText } from '/ui/text.js';
import { healthOf, holderText } from '/ui/verdict.js';

const BOX = { w: 196, h: 62 }, ROW = 84; /* side by side */
const NARROW = { indent: 26, row: 98 };  /* one below the other, when there is no room for it */
const ADDRESS = { line: 21, rest: 33 };
const GAP_MIN = 104, GAP_MAX = 190;

/* The instances as a tree: {instance, isFed, children}. Who receives from nobody hangs from the primary by a broken line. */
function makeTree(group) {
  const places = new Map(group.instances.map(instance => [instance.node, { instance, isFed: false, children: [] }]));
  const root = places.get(group.primary) || places.values().next().value;
  const isBelow = (place, other) => place === other || place.children.some(c => isBelow(c, other));
  for (const place of places.values()) {
    if (place === root) continue;
    const upstream = places.get(place.instance.upstream), isSound = upstream && !isBelow(place, upstream);
    place.isFed = Boolean(isSound && place.instance.state === 'running');
    (isSound ? upstream : root).children.push(place);
  }
  return root;
}

const depthOf = place => 1 + Math.max(0, ...place.children.map(depthOf));

/* Leaves get a row each, others stand in the middle of theirs. Returns the next free row. */
function placeWide(place, x, step, row) {
  const first = row;
  for (const child of place.children) row = placeWide(child, x + step, step, row);
  if (place.children.length === 0) row++;
  Object.assign(place, { x, y: (first + row - 1) / 2 * ROW, w: BOX.w, h: BOX.h });
  return row;
}

function placeNarrow(place, width, depth, row, top) {
  const x = depth * NARROW.indent;
  Object.assign(place, { x, y: top + row * NARROW.row, w: width - x, h: BOX.h });
  row++;
  for (const child of place.children) row = placeNarrow(child, width, depth + 1, row, top);
  return row;
}

const isUnknown = instance => ['unreachable', 'unknown'].includes(instance.state);
const kindOf = place => !place.isFed ? 'broken' : place.instance.sync ? 'sync' : 'async';

function line(from, to, isNarrow, kind) {
  const middle = to.y + BOX.h / 2;
  const start = { x: from.x + from.w, y: from.y + from.h / 2 }, bend = (start.x + to.x) / 2;
  const d = isNarrow ? `M${from.x + 13} ${from.y + from.h}V${middle - 8}q0 8 8 8H${to.x}`
    : `M${start.x} ${start.y}C${bend} ${start.y} ${bend} ${middle} ${to.x} ${middle}`;
  return svg('path', { d, class: `line ${kind}` });
}

function lineLabel(from, to, isNarrow, engine) {
  const { instance, isFed } = to;
  const lag = instance.lag_bytes === null ? '?' : lagText(engine, instance.lag_bytes);
  const delay = instance.apply_delay_seconds > 0 ? t('applyDelay', { seconds: instance.apply_delay_seconds }) : '';
  const text = isFed ? `${t(instance.sync ? 'sync' : 'async')} · ${delay || lag}` : t(isUnknown(instance) ? 'unknown' : 'receivesNothing');
  const title = !isFed || delay ? text : { null: t('lagUnknown'), 0: t('upToDate') }[instance.lag_bytes] || t('behind', { size: lag });
  const at = isNarrow ? { x: to.x, y: to.y - 18 } : { x: (from.x + from.w + to.x) / 2, y: (from.y + to.y + BOX.h) / 2 };
  return el('span', { class: `lag ${isNarrow ? 'narrow' : ''} ${kindOf(to)}`, title, style: { left: `${at.x}px`, top: `${at.y}px` } }, text);
}

const stand = ({ x, y, w, h }) => ({ left: `${x}px`, top: `${y}px`, width: `${w}px`, height: `${h}px` });

function box(place) {
  const { instance } = place, isUnfit = instance.state === 'running' && instance.fitness?.fit === false;
  const isGood = instance.state === 'running' && !isUnfit, state = isUnfit ? t('unfit') : word(instance.state, 'state:');
  return el('div', { class: `box ${instance.role} ${isGood ? '' : 'bad'}`, 'data-key': instance.node, style: stand(place) },
    el('div', { class: 'line1' }, icon(isGood ? 'ok' : instance.role === 'down' ? 'critical' : 'warning', state),
      el('b', { title: instance.node }, instance.node), el('span', { class: 'badge' }, isUnknown(instance) ? t('unknown') : word(instance.role))),
    el('div', { class: 'line2', title: `${state} ${instance.position} ${instance.tags}` }, state, el('code', {}, instance.position), instance.tags));
}

function addressBox(vips, place) {
  const isServing = vips.every(v => v.holder && healthOf(v) !== 'down');
  return el('div', { class: `box address ${isServing ? '' : 'bad'}`, 'data-key': ' address', style: stand(place) },
    vips.map(v => el('div', { class: 'line1' }, el('b', {}, v.address))), el('div', { class: 'line2' }, holderText(vips.find(v => !v.holder) ?? vips[0])));
}

/* width: what there is, in pixels. */
export function topology(group, allVips, width) {
  const root = makeTree(group), vips = allVips.filter(v => v.owner === `group:${group.name}`), lines = [], labels = [], boxes = [];
  const columns = depthOf(root), addressWidth = vips.length > 0 ? Math.max(150, ...vips.map(v => 30 + 9 * v.address.length)) : 0;
  const gaps = columns - 1 + (addressWidth ? 0.6 : 0), gap = gaps ? Math.min(GAP_MAX, (width - addressWidth - columns * BOX.w) / gaps) : 0;
  const isNarrow = gaps > 0 && gap < GAP_MIN;
  const addressHeight = ADDRESS.rest + ADDRESS.line * vips.length, top = isNarrow && addressWidth ? addressHeight + 24 : 0;
  const rows = isNarrow ? placeNarrow(root, width, 0, 0, top) : placeWide(root, addressWidth ? addressWidth + gap * 0.6 : 0, BOX.w + gap, 0);
  const draw = place => {
    boxes.push(box(place));
    for (const child of place.children) {
      lines.push(line(place, child, isNarrow, kindOf(child)));
      labels.push(lineLabel(place, child, isNarrow, group.engine));
      draw(child);
    }
  };
  if (addressWidth) {
    const place = { x: 0, y: isNarrow ? 0 : Math.max(0, root.y + (BOX.h - addressHeight) / 2), w: isNarrow ? width : addressWidth, h: addressHeight };
    boxes.push(addressBox(vips, place));
    const kind = vips.every(v => v.holder === root.instance.node && healthOf(v) !== 'down') ? 'client' : 'broken';
    lines.push(isNarrow ? svg('path', { d: `M13 ${place.h}V${root.y}`, class: `line ${kind}` }) : line(place, root, false, kind));
  }
  draw(root);
  const height = isNarrow ? top + (rows - 1) * NARROW.row + BOX.h : Math.max((rows - 1) * ROW + BOX.h, addressHeight);
  return el('div', { class: 'topology', role: 'group', 'aria-label': t('topology'), style: { height: `${height}px` } },
    svg('svg', { width, height, 'aria-hidden': 'true' }, lines), labels, boxes);
}
