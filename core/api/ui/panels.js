/* The parts of the page that are lists and numbers. Each takes what the API said and returns an element. */
import { button, menu } from '/ui/actions.js';
import { el, icon } from '/ui/dom.js';
import { t, word, age, alertTitle, bytes, message, time } from '/ui/text.js';
import { certificates, healthOf, isVoter, levelOf } from '/ui/verdict.js';

const tile = (name, value, more, action) => el('div', { class: 'tile', 'data-key': name },
  el('h2', {}, t(name), action), el('p', { class: 'value' }, value), el('p', { class: 'more' }, more));

function quorumTile({ nodes, quorum }) {
  const voters = nodes.filter(isVoter), online = voters.filter(n => n.state === 'online').length;
  const dots = voters.map(n => el('i', { class: `dot ${n.state} ${n.role}`, title: `${n.name}: ${word(n.state)}` }));
  return tile('quorum', [el('span', { class: quorum ? '' : 'bad' }, t(quorum ? 'has' : 'hasNot')), el('span', { class: 'dots', 'aria-hidden': 'true' }, dots)],
    t('quorumText', { online, voters: voters.length, needed: Math.floor(voters.length / 2) + 1 }));
}

function addressTiles(vips) {
  return vips.map(v => {
    const held = v.holder ? t('heldBy', { node: v.holder }) : t('heldByNone'), isDown = healthOf(v) === 'down';
    const one = tile(v.owner.startsWith('replica:') ? 'readAddress' : 'address', el('span', { class: `number ${v.holder && !isDown ? '' : 'bad'}` }, v.address),
      v.holder && isDown ? `${held} · ${t('state:unreachable')}` : held);
    one.dataset.key = v.address;
    return one;
  });
}

function storeTiles(store, me) {
  const last = store.last_backup, room = store.nodes.find(n => n.node === store.leader);
  const shipped = store.repository?.last.backup, isShipped = shipped?.result === 'ok' && shipped.started_at > (store.last_good_ms || 0);
  const rhythm = store.backup_every_s ? t('backupEvery', { age: age(store.backup_every_s * 1000) }) : t('backupByHand');
  return [
    tile('store', store.bytes ? bytes(store.bytes) : '?', room ? t('storeRoom', { n: room.free_percent }) : ''),
    isShipped ? tile('backup', t('ago', { age: age(store.now_ms - shipped.started_at) }), t('backupShipped'), button(me, 'backup')) :
    tile('backup', store.last_good_ms ? t('ago', { age: age(store.now_ms - store.last_good_ms) }) : t('never'),
      last && last.result === 'ok' ? t('backupBytes', { size: bytes(last.bytes), node: last.node }) : rhythm, button(me, 'backup')),
  ];
}

const certLeft = (cert, now_ms) => cert.until_ms >= Date.UTC(9999) ? t('certUndated') : t('certLeft', { age: age(cert.until_ms - now_ms) });

function certTile(certs, nodes, now_ms) {
  const first = certificates(certs, nodes)[0];
  return first ? tile('certificates', certLeft(first, now_ms), first.until_ms < Date.UTC(9999) ? t('certFirst', first) : '') : tile('certificates', '–', t('certOff'));
}

export function tiles({ status, store, certs, me }) {
  const lease = status.quorum ? t('leaseHeld', { n: status.generation }) : t('leaseNot');
  return el('section', { class: 'tiles' }, quorumTile(status), tile('controller', status.leader || '–', lease), addressTiles(status.vips),
    store ? storeTiles(store, me) : null, certs && store ? certTile(certs, status.nodes, store.now_ms) : null);
}

function nodeRow(node, { status, store, certs, me }) {
  const disk = store && store.nodes.find(n => n.node === node.name);
  const cert = store && certs && certificates(certs, status.nodes).find(c => c.name === node.name);
  const state = node.maintenance ? 'maintenance' : node.state;
  const level = state === 'offline' ? 'critical' : node.maintenance ? 'info' : levelOf(healthOf(node));
  const isStoreShown = node.state === 'online' && node.store_state && node.store_state !== 'ok';
  const cell = (name, ...content) => el('td', { 'data-name': t(name) }, content);
  return el('tr', { 'data-key': node.name },
    el('th', { scope: 'row' }, node.name, node.name === status.leader ? el('span', { class: 'badge' }, t('controls')) : null),
    cell('state', icon(level, word(healthOf(node), 'health:')), ' ', word(state),
      isStoreShown ? ` · ${t('storeState', { state: word(node.store_state, 'store:') })}` : null),
    cell('role', word(node.role)), cell('at', el('code', {}, node.address)),
    cell('disk', disk && disk.free_mb ? `${bytes(disk.free_mb * 1048576)} · ${disk.free_percent} %` : '–'),
    cell('until', cert ? certLeft(cert, store.now_ms) : '–'),
    el('td', { class: 'do' }, menu(me, 'node', node)));
}

export function nodeTable(data) {
  const heads = ['node', 'state', 'role', 'at', 'disk', 'until'];
  return el('section', { class: 'card nodes' }, el('h2', {}, t('nodes')), el('table', {},
    el('thead', {}, el('tr', {}, heads.map(h => el('th', { scope: 'col' }, t(h))), el('td', {}))), el('tbody', {}, data.status.nodes.map(n => nodeRow(n, data)))));
}

/* The firing alerts; null when there are none. */
export function alertList({ status, me }) {
  const row = a => el('li', { 'data-key': a.id }, icon(a.severity, word(a.severity)),
    el('span', {}, alertTitle(a.rule), el('b', {}, a.rule), ` ${a.labels}`, a.text ? el('span', { class: 'cause' }, message(a.text)) : null),
    el('span', { class: 'faint' }, t('since', { time: time(a.started_ms) })),
    a.acked_by ? el('span', { class: 'faint acked' }, t('ackedBy', { who: a.acked_by })) : status.seen_by ? null : button(me, 'ack', a.id));
  return !status.alerts || status.alerts.length === 0 ? null
    : el('section', { class: 'card alerts', 'data-key': 'alerts' }, el('h2', {}, t('alerts')), el('ul', {}, status.alerts.map(row)));
}

/* Newest first; those after `seen` are new to the reader. The tooltip has the text as it is in the logs. */
export function eventList(events, seen) {
  const row = e => el('li', { 'data-key': e.id, class: e.id > seen ? 'fresh' : '' }, icon(e.severity, word(e.severity)),
    el('time', { datetime: e.at }, time(e.at)), el('span', { title: e.text }, e.group ? el('b', {}, `${e.group} `) : null, message(e.text, e)));
  return el('section', { class: 'card events' }, el('h2', {}, t('events')), events.length === 0 ? el('p', { class: 'faint' }, t('eventsNone'))
    : el('ol', { tabindex: 0, 'aria-label': t('events') }, events.map(row)));
}
